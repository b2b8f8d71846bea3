// SPDX-License-Identifier: Apache-2.0
// Shows the events as a timeline. The report has only the latest events of this host. Those of the
// whole cluster need the cluster key, so "leasehold events" reads them for an administrator.

import { byId, draw, el, redraw } from "./dom.js";
import { isAdmin, outputOf, spawn } from "./session.js";
import { Pager, icon, name, note, prose } from "./widgets.js";

const MINUTE_MS = 60_000;
const DAY_MINUTES = 24 * 60;

/** The command costs processor time, so it runs this long after a change, and otherwise rarely. */
const AFTER_CHANGE_MS = 10_000;
const WITHOUT_CHANGE_MS = 5 * MINUTE_MS;

const pager = new Pager(10, "events");
const filter = byId("event-filter");
filter.addEventListener("input", () => pager.turnTo(0));

let clusterEvents;
let failure;
let lastSummary;
let dueAt = 0;
let isReading = false;

/** Reads the history of the cluster if it is due, which a change in the report brings forward. */
export async function refreshHistory(report) {
  const summary = JSON.stringify([
    report.events.map(event => event.time),
    report.guests.map(guest => [guest.state, guest.host, guest.ha]),
    report.problems.map(problem => problem.kind),
  ]);
  if (summary !== lastSummary) dueAt = Math.min(dueAt, Date.now() + AFTER_CHANGE_MS);
  lastSummary = summary;
  if (!isAdmin() || isReading || Date.now() < dueAt) return;
  isReading = true;
  dueAt = Date.now() + WITHOUT_CHANGE_MS;
  try {
    const lines = (await outputOf(spawn(["leasehold", "events", "--json", "--since", "7d"]))).split("\n");
    clusterEvents = lines.filter(line => line.startsWith("{")).map(line => JSON.parse(line)).reverse();
    // Any other line says why the history is incomplete.
    failure = lines.filter(line => !line.startsWith("{")).join(" ").trim();
  } catch (error) {
    failure = `The events of other hosts could not be read: ${error.message}`;
  }
  isReading = false;
  redraw();
}

/** Returns the cluster's events and those that this host has had since, the newest first. */
function allEvents(report) {
  const known = clusterEvents ?? [];
  const key = event => `${event.time.slice(0, 19)} ${event.event}`;
  const published = new Set(known.filter(event => event.host === report.host).map(key));
  const own = report.events.filter(event => !published.has(key(event)));
  return [...own.map(event => ({ ...event, host: report.host })), ...known]
    .map(event => ({ ...event, at: Date.parse(event.time) }))
    .sort((a, b) => b.at - a.at);
}

/** Returns how far the host's time zone, which all messages use, is ahead of the browser's. */
function zoneShiftMs(report) {
  const here = new Date(report.time);
  const [hours, minutes] = report.clock.slice(-8).split(":").map(Number);
  const shift = (hours - here.getHours()) * 60 + minutes - here.getMinutes();
  // The host's clock has no date, so its zone is taken to lie between UTC-10:30 and UTC+13:30.
  const days = Math.round((shift - here.getTimezoneOffset() - 90) / DAY_MINUTES);
  return (shift - days * DAY_MINUTES) * MINUTE_MS;
}

function marker({ event, level }) {
  // The end of a problem has the level of that problem, but is good news.
  if (event === "resolved") return icon("ok");
  if (level === "error") return icon("bad");
  return level === "warning" ? icon("warn") : el("span", { class: "dot" });
}

function timeline(events, shiftMs) {
  const date = event => new Date(event.at + shiftMs);
  const days = Map.groupBy(events, event => date(event).toLocaleDateString("en-GB", { dateStyle: "full" }));
  const entry = event => el("li", { "data-key": event.time },
    el("time", { class: "soft", datetime: event.time }, date(event).toLocaleTimeString("en-GB")),
    marker(event),
    el("p", {}, clusterEvents && el("span", { class: "chip soft" }, name(event.host)), prose(event.words)));
  return [...days].map(([day, ofDay]) => [el("h3", {}, day), el("ol", { class: "timeline" }, ofDay.map(entry))]);
}

export function drawHistory(report) {
  if (!isAdmin()) {
    clusterEvents = failure = undefined;
    dueAt = 0;
  }
  const text = filter.value.trim().toLowerCase();
  const [shown, pages] = pager.split(allEvents(report)
    .filter(event => `${event.host} ${event.words}`.toLowerCase().includes(text)));
  draw(byId("events"),
    shown.length ? timeline(shown, zoneShiftMs(report)) : el("p", { class: "empty" }, "No events to show."),
    pages,
    note(failure ?? (!clusterEvents && 'For the events of all hosts, run "leasehold events" as root.')));
}
