// SPDX-License-Identifier: Apache-2.0
// Shows the events as a timeline. The document has only the latest events of this host. Those of the
// whole cluster need the cluster key, so "leasehold events" reads them for an administrator.

import { byId, draw, el, redraw } from "./dom.js";
import { isAdmin, outputOf, spawn } from "./session.js";
import { Pager, button, count, icon, name, note, onHost, prose } from "./widgets.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** The command costs processor time, so it runs this long after a change, and otherwise rarely. */
const AFTER_CHANGE_MS = 10_000;
const WITHOUT_CHANGE_MS = 5 * MINUTE_MS;

const pager = new Pager(10, "events");
const filter = byId("event-filter");
filter.addEventListener("input", () => pager.turnTo(0));

/** The keys of the messages whose events are shown. */
const unfolded = new Set();

let clusterEvents;
let failure;
let lastSummary;
let dueAt = 0;
let isReading = false;

const ownEvents = status => status.page?.events ?? [];

/** Reads the history of the cluster if it is due, which a change in the document brings forward. */
export async function refreshHistory(status) {
  const summary = JSON.stringify([
    ownEvents(status).map(event => event.time),
    status.report.guests.map(guest => [guest.state, guest.host, guest.ha]),
    status.problems.map(problem => problem.kind),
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
function allEvents(status) {
  const known = clusterEvents ?? [];
  const key = event => `${event.time.slice(0, 19)} ${event.event}`;
  const published = new Set(known.filter(event => event.host === status.report.host.name).map(key));
  const own = ownEvents(status).filter(event => !published.has(key(event)));
  return [...own.map(event => ({ ...event, host: status.report.host.name })), ...known]
    .map(event => ({ ...event, at: Date.parse(event.time) }))
    .sort((a, b) => b.at - a.at);
}

function marker({ event, level, facts }) {
  // The end of a problem has the level of that problem, but is good news.
  if (event === "resolved" || facts?.stage === "over") return icon("ok");
  if (level === "error") return icon("bad");
  return level === "warning" ? icon("warn") : el("span", { class: "dot" });
}

/** Moves the events of an incident's problems under the nearest message about that incident. */
function nested(events) {
  const messages = Map.groupBy(events.filter(it => it.event === "incident"), it => it.facts.incident);
  const top = [];
  for (const event of events) {
    const distance = message => Math.abs(message.at - event.at);
    const parent = messages.get(event.facts?.incident)?.reduce((a, b) => (distance(b) < distance(a) ? b : a));
    if (parent && event.event !== "incident" && distance(parent) < HOUR_MS) (parent.below ??= []).push(event);
    else top.push(event);
  }
  return top;
}

function toggle(key) {
  if (!unfolded.delete(key)) unfolded.add(key);
  redraw();
}

function timeline(events, status) {
  const date = event => onHost(event.time, status);
  const days = Map.groupBy(events, event => date(event).toLocaleDateString("en-GB", { dateStyle: "full", timeZone: "UTC" }));
  const entry = event => {
    const key = `${event.time} ${event.host} ${event.facts?.incident}`;
    const isOpen = unfolded.has(key);
    return el("li", { "data-key": key },
      el("time", { class: "soft", datetime: event.time }, date(event).toISOString().slice(11, 19)),
      marker(event),
      el("div", {},
        el("p", {}, clusterEvents && el("span", { class: "chip soft" }, name(event.host)), prose(event.words), " ",
          event.below && button("unfold", `${isOpen ? "Hide" : "Show"} ${count(event.below.length, "event")}`,
            () => toggle(key), { class: "link", "aria-expanded": String(isOpen) })),
        isOpen && event.below && el("ol", { class: "timeline" }, event.below.map(entry))));
  };
  return [...days].map(([day, ofDay]) => [el("h3", {}, day), el("ol", { class: "timeline" }, ofDay.map(entry))]);
}

export function drawHistory(status) {
  if (!isAdmin()) {
    clusterEvents = failure = undefined;
    dueAt = 0;
  }
  const text = filter.value.trim().toLowerCase();
  const events = allEvents(status);
  const [shown, pages] = pager.split(
    text ? events.filter(event => `${event.host} ${event.words}`.toLowerCase().includes(text)) : nested(events));
  draw(byId("events"),
    shown.length ? timeline(shown, status) : el("p", { class: "empty" }, isAdmin() ? "No events to show." : "Only administrators see events."),
    pages,
    note(failure ?? (!clusterEvents && 'For the events of all hosts, run "leasehold events" as root.')));
}
