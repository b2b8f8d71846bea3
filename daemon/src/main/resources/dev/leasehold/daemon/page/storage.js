// SPDX-License-Identifier: Apache-2.0
// Fills the folded section: the hosts' ids and timeouts, the promises for an outage, and a plot of
// how long the renewals of this host's lease have taken in the last hour.

import { byId, draw, el, svg } from "./dom.js";
import { count, name, note } from "./widgets.js";

const HOUR_SECONDS = 3600;
const PLOT = { width: 340, height: 130, left: 48, top: 18, bottom: 108 };

const duration = ms => (ms < 1000 ? `${Math.round(ms)} ms` : `${Number((ms / 1000).toFixed(1))} s`);

/** A dot marks failed attempts. The scale includes the limit once a renewal has taken half of it. */
function plot(renewals, slowest, limit) {
  const { width, height, left, top, bottom } = PLOT;
  const span = Math.max(120, ...renewals.map(it => it.age));
  const showsLimit = slowest > limit / 2;
  const scale = showsLimit ? limit : Math.max(1, slowest * 1.25);
  const x = age => left + (width - left) * (1 - age / span);
  const y = ms => bottom - (bottom - top) * Math.min(1, ms / scale);
  const rule = (kind, at) => svg("line", { class: kind, x1: left, x2: width, y1: at, y2: at });
  const label = (atX, atY, anchor, text) => svg("text", { x: atX, y: atY, "text-anchor": anchor }, text);
  return svg("svg", { class: "plot", viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": "Time per renewal" },
    rule("axis", bottom),
    rule(showsLimit ? "limit" : "axis", top),
    label(left - 6, bottom + 4, "end", "0"),
    label(left - 6, top + 4, "end", duration(scale)),
    showsLimit && label(left, top - 7, "start", "a renewal that takes longer fails"),
    label(left, height - 4, "start", `${Math.round(span / 60)} min ago`),
    label(width, height - 4, "end", "now"),
    svg("polyline", { points: renewals.map(it => `${x(it.age)},${y(it.ms)}`).join(" ") }),
    renewals.filter(it => it.failures).map(it => svg("circle", { r: 4, cx: x(it.age), cy: top })));
}

function latency({ page, here }) {
  const renewals = page?.renewals.filter(it => it.age <= HOUR_SECONDS) ?? [];
  if (!here || !renewals.length) return el("p", {}, "No renewal to show.");
  const limit = 1000 * here.io_timeout;
  const slowest = Math.max(...renewals.map(it => it.ms));
  const failures = renewals.reduce((sum, it) => sum + it.failures, 0);
  return [
    failures && el("p", {}, el("strong", {}, `${count(failures, "attempt")} to renew failed.`)),
    el("p", {}, `At most ${duration(slowest)} in the last hour, of ${duration(limit)} that a renewal may take.`),
    plot(renewals, slowest, limit),
    note(`renewed ${here.unrenewed} s ago`),
  ];
}

export function drawStorage({ status, hosts }) {
  const promises = new Map(status.report.outages[0]?.witnesses.map(it => [it.host, it.promises]));
  const facts = host => el("li", {}, name(host.name), ": ", [
    `host id ${host.host_id}`,
    `io timeout ${host.io_timeout} s`,
    host.version && `version ${host.version}`,
    host.watchdog && `watchdog of ${host.fire_timeout} s`,
    promises.has(host.key) && `${promises.get(host.key) ? "promises" : "does not promise"} to wait in an outage`,
  ].filter(Boolean).join(" · "));
  draw(byId("technical"),
    el("div", {}, el("h3", {}, `Hosts in ${status.lease_dir}`), el("ul", {}, hosts.filter(it => it.host_id).map(facts))),
    el("div", {}, el("h3", {}, "Storage latency"), latency(status)));
}
