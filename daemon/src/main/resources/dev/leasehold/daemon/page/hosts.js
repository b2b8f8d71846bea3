// SPDX-License-Identifier: Apache-2.0
// Shows a card for each host, with its guests and its memory.

import { bringHome, confirmFence, drain, endDrain, switchReservation } from "./actions.js";
import { byId, draw, el, svg } from "./dom.js";
import { showGuestsOf } from "./guests.js";
import { hasProcess } from "./rows.js";
import { isAdmin } from "./session.js";
import { Pager, button, clock, count, gib, name, note, prose, tag } from "./widgets.js";

const MAX_NAMED_GUESTS = 6;
const pager = new Pager(12, "hosts");

/** @param isKnown false for another host if this host has only locks, and so does not know its guests */
function guestList({ name: host, guests }, isKnown) {
  if (!guests.length) return isKnown && el("p", { class: "soft" }, "No guests");
  return el("div", { class: "chips" },
    button("show", count(guests.length, "guest"), () => showGuestsOf(host), { class: "link" }),
    guests.slice(0, MAX_NAMED_GUESTS)
      .map(guest => el("span", { class: `chip ${guest.tone}` }, name(guest.name))),
    guests.length > MAX_NAMED_GUESTS && note(`+${guests.length - MAX_NAMED_GUESTS}`));
}

/** Shows the memory that guests have now, and after the death of the host that would add the most. */
function memory(host) {
  if (!host.isAlive) return undefined;
  if (!(host.sealed?.memory_mib > 0)) {
    return typeof host.room_mib === "number" && el("p", {}, `${gib(Math.max(0, host.room_mib))} free for guests`);
  }
  const { memory_mib: total, used_mib: used, worst_loss: loss } = host.sealed;
  const bar = (kind, mib) =>
    svg("rect", { class: kind, height: "100%", width: `${Math.min(100, (100 * mib) / total)}%` });
  const legend = (kind, label, value) =>
    el("p", { class: `legend ${kind}` }, el("span", {}, label), el("span", {}, value));
  return el("div", { class: "memory" },
    svg("svg", { "aria-hidden": true }, loss && bar("after", loss.used_mib), bar("now", used)),
    legend("now", "Memory now", `${gib(used)} of ${gib(total)}`),
    loss && legend("after", ["If ", name(loss.host), " died"], gib(loss.used_mib)));
}

function actions({ sealed: host, canMoveGuests }, guests, isOld) {
  const away = guests.filter(guest => guest.isAway && guest.sealed?.home === host.name);
  const active = guests.filter(guest => guest.host === host.name && hasProcess(guest));
  return el("div", { class: "actions" },
    button("reserve", host.reserved ? "End reservation" : "Reserve", () => switchReservation(host), { class: "plain" }),
    host.awaits_fencing && !isOld && button("fence", "Confirm fence", () => confirmFence(host), { class: "danger" }),
    canMoveGuests && [
      away.length && !host.drained && button("home", `Bring ${count(away.length, "guest")} home`, () => bringHome(host, away)),
      (!host.drained || active.length) && button("drain", "Drain", () => drain(host, active)),
      host.drained && button("end-drain", "End drain", () => endDrain(host)),
    ]);
}

const card = (host, { status, guests }, isOld) =>
  el("article", { class: `card host ${host.tone}`, "data-key": host.key, "data-host": host.name, "aria-label": host.name },
    el("header", {},
      el("h3", {}, name(host.name), host.own && el("span", { class: "soft small" }, " this host")),
      host.watchdog === false && tag("none", "no watchdog"),
      host.sealed?.reserved && tag("info", "reserved"),
      tag(host.tone, host.words)),
    host.note && el("p", {}, prose(host.note)),
    host.since && el("p", {}, `since ${clock(host.since, status)}`),
    memory(host),
    guestList(host, host.own || guests.some(guest => guest.uuid)),
    isAdmin() && host.sealed && actions(host, guests, isOld));

export function drawHosts(view, isOld) {
  const [shown, pages] = pager.split(view.hosts);
  draw(byId("hosts"), el("div", { class: "grid" }, shown.map(host => card(host, view, isOld))), pages);
}
