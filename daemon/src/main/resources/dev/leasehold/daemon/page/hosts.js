// SPDX-License-Identifier: Apache-2.0
// Shows a card for each host, with its guests and its memory.

import { bringHome, confirmFence, drain, endDrain } from "./actions.js";
import { byId, draw, el, svg } from "./dom.js";
import { showGuestsOf } from "./guests.js";
import { needsAttention } from "./rows.js";
import { isAdmin } from "./session.js";
import { Pager, button, count, gib, name, note, prose, tag } from "./widgets.js";

const MAX_NAMED_GUESTS = 6;
const pager = new Pager(12, "hosts");

/** Says since when a host is missing, in which lockspace, and what became of its former host ids. */
function trouble(host) {
  const parts = [
    host.store && needsAttention(host) && `in ${host.store}`,
    host.silence?.replace(/^(is|has been) (unresponsive|dead);? |^is /, ""),
    ...(host.former ?? []),
  ].filter(Boolean);
  return parts.length && el("p", {}, prose(parts.join("; ")));
}

function guestList({ name: host, guests }) {
  if (!guests.length) return el("p", { class: "soft" }, "No guests");
  return el("div", { class: "chips" },
    button("show", count(guests.length, "guest"), () => showGuestsOf(host), { class: "link" }),
    guests.slice(0, MAX_NAMED_GUESTS)
      .map(guest => el("span", { class: `chip ${guest.tone}` }, name(guest.name))),
    guests.length > MAX_NAMED_GUESTS && note(`+${guests.length - MAX_NAMED_GUESTS}`));
}

/** Shows the memory that guests have now, and after the death of the host that would add the most. */
function memory(host) {
  if (!["alive", "drained"].includes(host.state)) return undefined;
  if (!(host.sealed?.memory_mib > 0)) {
    return typeof host.room_mib === "number" && el("p", {}, `${gib(host.room_mib)} free for guests`);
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

function facts(host) {
  return note([
    host.version && `version ${host.version}`,
    host.watchdog_protects && "watchdog",
    host.io_timeout && `io timeout ${host.io_timeout} s`,
  ].filter(Boolean).join(" · "));
}

function actions({ sealed: host, canMoveGuests }, guests, isOld) {
  const away = guests.filter(guest => guest.isAway && guest.sealed?.home === host.name).length;
  const hasGuests = guests.some(guest => guest.host === host.name && ["running", "paused"].includes(guest.state));
  return el("div", { class: "actions" },
    host.awaits_fencing && !isOld && button("fence", "Confirm fence", () => confirmFence(host), { class: "danger" }),
    canMoveGuests && [
      away && !host.drained && button("home", `Bring ${count(away, "guest")} home`, () => bringHome(host)),
      (!host.drained || hasGuests) && button("drain", "Drain", () => drain(host)),
      host.drained && button("end-drain", "End drain", () => endDrain(host)),
    ]);
}

const card = (host, guests, isOld) =>
  el("article", { class: `card host ${host.tone}`, "data-key": host.key, "data-host": host.name, "aria-label": host.name },
    el("header", {},
      el("h3", {}, name(host.name), host.own && el("span", { class: "soft small" }, " this host")),
      host.watchdog_protects === false && tag("none", "no watchdog"),
      tag(host.tone, host.words)),
    trouble(host),
    memory(host),
    guestList(host),
    el("footer", {}, facts(host), isAdmin() && host.sealed && actions(host, guests, isOld)));

export function drawHosts({ report, hosts, guests }, isOld) {
  const [shown, pages] = pager.split(hosts);
  draw(byId("hosts"),
    el("div", { class: "grid" }, shown.map(host => card(host, guests, isOld))),
    pages,
    report.hosts_left_out && note(`${report.hosts_left_out} more host ids in other lockspaces are not shown.`),
    hosts.some(host => host.own && !host.host_id)
      && note("The other hosts are seen when this one has joined the lease store."));
}
