// SPDX-License-Identifier: Apache-2.0
// Shows the first line of "leasehold status", and the problems with their remedies.

import { mute } from "./actions.js";
import { byId, draw, el } from "./dom.js";
import { isAdmin } from "./session.js";
import { Pager, button, icon, prose, tag } from "./widgets.js";

const TONES = { ok: "ok", warning: "warn", critical: "bad", unknown: "none" };
const pager = new Pager(5, "problems");

/** Splits a verdict at its first colon or semicolon into a heading and the rest. */
export const splitVerdict = verdict => verdict.words.split(/[:;] (.*)/s);

const remedy = line => line.remedy && el("p", { class: "remedy" }, prose(line.remedy));

const muteButton = line => isAdmin() && line?.mute
  && button("mute", line.muted ? "Unmute" : "Mute", () => mute(line),
    { class: "plain", "data-key": line.mute.join(" ") });

const problem = line =>
  el("li", { class: "problem", "data-key": line.mute?.join(" ") },
    icon(line.level === "ok" ? "info" : TONES[line.level]),
    el("div", {}, el("p", {}, line.muted && [tag("none", "muted"), " "], prose(line.words)), remedy(line)),
    muteButton(line));

export function drawVerdict({ verdict, problem_lines: lines }, isOld) {
  // An old report must not look like good news.
  const tone = isOld ? "none" : TONES[verdict.level];
  const [heading, rest] = splitVerdict(verdict);
  const quotesProblem = verdict.also.length < lines.length;
  byId("summary").className = `card ${tone}`;
  draw(byId("verdict"), icon(tone),
    el("div", {},
      el("h2", {}, isOld && "Last known: ", prose(heading)),
      rest && el("p", {}, prose(rest)),
      remedy(verdict)),
    quotesProblem && muteButton(lines[0]));
  const [shown, pages] = pager.split(lines.slice(quotesProblem ? 1 : 0));
  draw(byId("problems"), shown.length && el("ul", { "aria-label": "Problems" }, shown.map(problem)), pages);
}
