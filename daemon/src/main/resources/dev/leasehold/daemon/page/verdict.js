// SPDX-License-Identifier: Apache-2.0
// Shows the first line of "leasehold status", and below it the incidents with their remedies.

import { confirmFence, endDrain, mute, start } from "./actions.js";
import { byId, draw, el, printable } from "./dom.js";
import { openHosts } from "./rows.js";
import { isAdmin } from "./session.js";
import { Pager, button, clock, count, icon, note, prose, tag } from "./widgets.js";

const TONES = { ok: "ok", notice: "info", warning: "warn", critical: "bad", unknown: "none" };
const MAX_CONSEQUENCES = 8;

const openPager = new Pager(5, "incidents");
const endedPager = new Pager(3, "ended incidents");

/** Splits a verdict at its first colon or semicolon into a heading and the rest. */
export const splitVerdict = verdict => verdict.words.split(/[:;] (.*)/s);

/** Browsers have no clipboard for a page that came by HTTP. There a click selects the command. */
const command = text => el("span", { class: "command" }, el("code", {}, text),
  navigator.clipboard && button("copy", "Copy", () => navigator.clipboard.writeText(printable(text)),
    { class: "link", "aria-label": `Copy ${printable(text)}` }));

/** Only the daemon's member "command" is offered for copying. Any other text may be forged. */
const remedyLine = ({ advice, precondition, command: line }) =>
  el("p", { class: "remedy" },
    prose([advice, precondition && `if ${precondition}`].filter(Boolean).join("; ")), line && [": ", command(line)]);

/** Returns the buttons that remedy a problem, or that mute it. */
function buttons(problem, { hosts, guests }, isOld) {
  if (!isAdmin() || isOld) return undefined;
  const host = problem.host && hosts.find(it => it.key === problem.host)?.sealed;
  const guest = problem.kind === "guest_down"
    && guests.find(it => it.name === problem.guest && it.state === "failed")?.sealed;
  return el("div", { class: "actions", "data-key": `${problem.kind} ${problem.mute_subject} ${problem.guest} ${problem.host}` },
    problem.kind === "host_drained" && host?.alive && button("end-drain", "End drain", () => endDrain(host)),
    guest && button("start", "Start", () => start(guest, openHosts(hosts))),
    "mute_subject" in problem
      && button("mute", problem.muted ? "Unmute" : "Mute", () => mute(problem), { class: "plain" }));
}

function openIncident({ id, type, level, summary, remedy, since, problems }, view, isOld) {
  const [cause, ...consequences] = problems;
  const muted = problem => problem?.muted && [tag("none", "muted"), " "];
  const consequence = problem =>
    el("li", {}, el("p", {}, muted(problem), prose(problem.words)), buttons(problem, view, isOld));
  const hidden = consequences.length - MAX_CONSEQUENCES;
  const absent = type === "host_absent" && view.hosts.find(host => id === `host ${host.key}`)?.sealed;
  return el("li", { class: "incident", "data-key": id },
    icon(TONES[level]),
    el("div", {},
      // The verdict may have quoted the summary already.
      el("p", {}, muted(cause), !(since && view.status.verdict.words.includes(summary)) && [prose(summary), " "],
        since && el("span", { class: "soft small whole" }, `since ${clock(since, view.status)}`)),
      remedy && remedyLine(remedy)),
    isAdmin() && !isOld && absent?.awaits_fencing
      ? el("div", { class: "actions" }, button("fence", "Confirm fence", () => confirmFence(absent), { class: "danger" }))
      : cause && buttons(cause, view, isOld),
    consequences.length && el("ul", { class: "consequences" },
      consequences.slice(0, MAX_CONSEQUENCES).map(consequence),
      hidden > 0 && el("li", {}, `${count(hidden, "further problem")}: `, command("leasehold status --all"))));
}

const endedIncident = ({ id, summary, since, ended }, status) =>
  el("li", { class: "incident", "data-key": `${id} ${ended}` },
    el("span", { class: "dot" }),
    el("div", {},
      el("p", {}, prose(summary)),
      note(`${since ? `${clock(since, status)} to` : "until"} ${clock(ended, status)}`)));

export function drawVerdict(view, isOld) {
  const { verdict, incidents } = view.status;
  // An old document must not look like good news.
  const tone = isOld ? "none" : TONES[verdict.level];
  const [heading, rest] = splitVerdict(verdict);
  byId("summary").className = `card ${tone}`;
  draw(byId("verdict"), icon(tone),
    el("div", {}, el("h2", { class: !view.hosts.some(host => heading.startsWith(`${host.name} `)) && "sentence" },
      isOld && "Last known: ", prose(heading)), rest && el("p", {}, prose(rest))));

  const [open, openPages] = openPager.split(incidents.filter(it => !it.ended));
  draw(byId("incidents"),
    open.length && el("ul", { "aria-label": "Incidents" }, open.map(it => openIncident(it, view, isOld))), openPages);
  const [ended, endedPages] = endedPager.split(incidents.filter(it => it.ended));
  draw(byId("ended"), ended.length && [
    el("h3", {}, "Ended in the last day"), el("ul", {}, ended.map(it => endedIncident(it, view.status))), endedPages]);
}
