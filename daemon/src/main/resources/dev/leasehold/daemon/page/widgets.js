// SPDX-License-Identifier: Apache-2.0
// The small parts that several sections share. A "tone" is one of the classes ok, info, warn, bad
// and none, to which page.css gives colours.

import { el, redraw, svg } from "./dom.js";

export const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

export const gib = mib => `${(mib / 1024).toFixed(1)} GiB`;

/** Returns a time in the host's zone, which all messages use, as a Date that is to be read in UTC. */
export const onHost = (time, status) => new Date(Date.parse(time) + 1000 * status.utc_offset);

/** Returns the time of day on the host, with the date unless that is today's. */
export function clock(time, status) {
  const [[date, ofDay], [today]] = [time, status.time].map(it => onHost(it, status).toISOString().split(/[T.]/));
  return date === today ? ofDay : `${date} ${ofDay}`;
}

export const tag = (tone, text) => el("span", { class: `tag ${tone}` }, text);

/** Returns a name that stays on one line, and cannot reverse the direction of the text around it. */
export const name = text => el("bdi", { class: "name", title: text }, text);

/** A browser breaks lines at hyphens, so each word that has one is kept whole if it fits a line. */
export const prose = text =>
  text.split(/((?<!\S)[^\s-]*-\S+)/)
    .map((part, index) => (index % 2 ? el("span", { class: "whole" }, part) : part));

export const note = text => text && el("p", { class: "soft small" }, prose(text));

export const button = (action, label, onclick, attributes = {}) =>
  el("button", { type: "button", "data-action": action, onclick, ...attributes }, label);

/** For each tone, the meaning of its icon and the strokes of the sign in it. */
const ICONS = {
  ok: ["OK", "M4.8 8.3l2.2 2.2 4.2-4.6"],
  info: ["Notice", "M8 4.6v.1M8 7.6v4"],
  warn: ["Warning", "M8 5.6v3.8M8 12.2v.1"],
  bad: ["Critical", "M8 4.4v4.2M8 11.5v.1"],
  none: ["Unknown", "M6 6a2 2 0 1 1 2 2v1M8 11.8v.1"],
};

export function icon(tone) {
  const [meaning, strokes] = ICONS[tone];
  return svg("svg", { class: `icon ${tone}`, viewBox: "0 0 16 16", role: "img", "aria-label": meaning },
    tone === "warn" ? svg("polygon", { points: "8,1.5 15,14 1,14" }) : svg("circle", { cx: 8, cy: 8, r: 7 }),
    svg("path", { d: strokes }));
}

export const spinner = () => el("span", { class: "spinner" });

/** Shows a long list one page at a time, and remembers the page over refreshes. */
export class Pager {
  #page = 0;

  /** @param items what the list consists of, in the plural */
  constructor(size, items) {
    this.size = size;
    this.items = items;
  }

  turnTo(page) {
    this.#page = page;
    redraw();
  }

  /** Returns the items of the current page, and the buttons that lead to the other pages. */
  split(all) {
    const last = Math.max(0, Math.ceil(all.length / this.size) - 1);
    this.#page = Math.max(0, Math.min(this.#page, last));
    const from = this.#page * this.size;
    const shown = all.slice(from, from + this.size);
    // A button with the attribute "disabled" would lose the focus at the end of the list.
    const step = (action, label, page) => button(action, label, () => this.turnTo(page),
      { class: "plain", "aria-disabled": page < 0 || page > last });
    return [shown, last > 0 && el("nav", { "aria-label": `Pages of ${this.items}` },
      el("span", { class: "soft" }, `${from + 1}–${from + shown.length} of ${all.length} ${this.items}`),
      step("previous", "Previous", this.#page - 1),
      step("next", "Next", this.#page + 1))];
  }
}
