// SPDX-License-Identifier: Apache-2.0
// Shows the table of guests, with its filters.

import { editRules, migrate, sendAllHome, sendHome, start, startLocal, stop, switchHa } from "./actions.js";
import { byId, draw, el } from "./dom.js";
import { RUNS, hasProcess, needsAttention, openHosts } from "./rows.js";
import { cockpit, isAdmin } from "./session.js";
import { Pager, button, clock, gib, name, note, tag } from "./widgets.js";

const DNS_NAME = /^[a-z0-9][a-z0-9.-]*$/i;
const MOVABLE = [...RUNS, "paused", "stopped"];
const STARTABLE = ["stopped", "failed", "waiting_for_host"];
const STOPPABLE = [...RUNS, "paused", "failed", "waiting_for_host"];
const GROUPS = {
  "All states": () => true,
  "Needs attention": needsAttention,
  "Away from home": row => row.isAway,
  "Without HA": row => !row.sealed || row.sealed.ha === "off",
  "Stopped": row => row.state === "stopped",
};

const pager = new Pager(25, "guests");
const textFilter = byId("guest-filter");
const hostFilter = byId("guest-host");
const groupFilter = byId("guest-group");
[textFilter, hostFilter, groupFilter].forEach(filter => filter.addEventListener("input", () => pager.turnTo(0)));

export function showGuestsOf(host) {
  textFilter.value = "";
  groupFilter.selectedIndex = 0;
  hostFilter.value = host;
  pager.turnTo(0);
  hostFilter.focus();
  hostFilter.scrollIntoView({ block: "center" });
}

/** Returns the guest's name, which leads to cockpit-machines on its host if both names are sealed. */
function linkedName(row, status) {
  const guest = row.sealed;
  if (!cockpit || !guest) return name(row.name);
  const path = `/machines#/vm?name=${encodeURIComponent(guest.name)}&connection=system`;
  if (guest.host === status.report.host.name) {
    const onclick = event => {
      event.preventDefault();
      cockpit.jump(path);
    };
    return el("a", { href: path, onclick }, name(guest.name));
  }
  return DNS_NAME.test(guest.host)
    ? el("a", { href: `https://${guest.host}:9090${path}`, target: "_blank", rel: "noreferrer" }, name(guest.name))
    : name(guest.name);
}

function stateWords({ state, failover_at: at }, status) {
  const when = at ? `${state === "waiting_for_host" ? " until" : " at"} ${clock(at, status)}` : "";
  return state.replaceAll("_", " ") + when;
}

const haSetting = guest => [
  isAdmin() && button("ha", "", () => switchHa(guest),
    { role: "switch", "aria-checked": String(guest.ha !== "off"), "aria-label": `HA of ${guest.name}` }),
  guest.ha === "blocked" ? tag("warn", "cannot fail over")
    : guest.ha === "on" && guest.state === "failed" ? "not restarted" : guest.ha,
];

function rulesOf(guest, { hosts, guests }) {
  const { only = [], together, apart } = guest.rules ?? {};
  const chip = (label, ...names) => names[0] && el("span", { class: "chip" },
    el("span", { class: "soft" }, label), names.map((it, index) => [index ? ", " : " ", name(it)]));
  const edit = () => editRules(guest, hosts.flatMap(host => host.sealed ?? []), guests);
  return el("div", { class: "chips" },
    chip("only on", ...only), chip("together:", together), chip("apart:", apart),
    isAdmin() && button("rules", guest.rules ? "Edit" : "Add rule", edit,
      { class: "link", "aria-label": `${guest.rules ? "Edit rules of" : "Add rule for"} ${guest.name}` }));
}

/** @param open the sealed records of the hosts that take guests */
function actions(row, open) {
  const { sealed: guest, state, isAway } = row;
  const action = (id, label, onclick) => button(id, label, onclick, { "aria-label": `${label} ${row.name}` });
  if (row.local_disk) {
    return el("div", { class: "actions" },
      STARTABLE.includes(state) && action("start", "Start", () => startLocal(row)),
      hasProcess(row) && action("stop", "Stop", () => stop(row)));
  }
  if (!guest) return undefined;
  const targets = MOVABLE.includes(state) ? open.filter(host => host.name !== guest.host) : [];
  return el("div", { class: "actions" },
    isAway && targets.some(host => host.name === guest.home) && action("home", "Send home", () => sendHome(guest)),
    targets.length && action("migrate", "Migrate", () => migrate(guest, targets)),
    STARTABLE.includes(state) && action("start", "Start", () => start(guest, open)),
    STOPPABLE.includes(state) && action("stop", "Stop", () => stop(guest)));
}

function table(rows, view, open) {
  const { status } = view;
  const hasHa = status.report.guests.some(guest => guest.uuid);
  const hasRules = hasHa && (isAdmin() || view.guests.some(guest => guest.rules));
  const titles = ["Guest", "State", "Host", hasRules && "Rules", hasHa && "HA", "Memory"].filter(Boolean);
  const body = row => el("tbody", { "data-key": row.sealed?.uuid ?? `${row.host} ${row.name}` },
    el("tr", { "data-guest": row.name },
      el("th", { scope: "row" }, linkedName(row, status)),
      el("td", {}, tag(row.tone, stateWords(row, status)), !row.protected && [" ", tag("bad", "NOT PROTECTED")]),
      el("td", { "data-label": "on" }, name(row.host),
        row.isAway && el("p", { class: "soft small home" }, "home: ", name(row.sealed?.home))),
      hasRules && el("td", { class: "rules" }, row.sealed && (row.rules || isAdmin()) && rulesOf(row.sealed, view)),
      hasHa && el("td", { class: "ha", "data-label": "HA" }, row.local_disk ? el("span", { class: "soft" }, "off (local disk)")
        : row.sealed ? haSetting(row.sealed) : row.ha),
      el("td", { class: "number" }, row.memory_mib && gib(row.memory_mib)),
      isAdmin() && el("td", {}, actions(row, open))),
    row.cause && el("tr", { class: "cause" }, el("td", { colspan: titles.length + isAdmin() }, note(row.cause))));
  return el("table", {},
    el("thead", {}, el("tr", {},
      titles.map(title => el("th", { scope: "col" }, title)),
      isAdmin() && el("th", { scope: "col", "aria-label": "Actions" }))),
    rows.map(body));
}

function drawFilters(guests) {
  const option = (value, label) => el("option", { value, "data-key": value }, label);
  // The chosen host stays in the list when its last guest has left.
  const hosts = [...new Set([...guests.map(row => row.host), hostFilter.value])].filter(Boolean).sort();
  draw(hostFilter, option("", "All hosts"), hosts.map(host => option(host, host)));
  draw(groupFilter, Object.entries(GROUPS)
    .map(([title, test]) => option(title, `${title} (${guests.filter(test).length})`)));
}

function filtered(guests) {
  const text = textFilter.value.trim().toLowerCase();
  return guests.filter(GROUPS[groupFilter.value])
    .filter(row => !hostFilter.value || row.host === hostFilter.value)
    .filter(row => row.name.toLowerCase().includes(text));
}

export function drawGuests(view) {
  const { hosts, guests } = view;
  drawFilters(guests);
  const open = openHosts(hosts);
  const canGoHome = row => row.isAway && open.some(host => host.name === row.sealed?.home);
  const away = guests.filter(canGoHome);
  draw(byId("guest-actions"), isAdmin() && away.length && button("home", "Send all home", () => sendAllHome(away)));
  const [shown, pages] = pager.split(filtered(guests));
  const whyEmpty = guests.length ? "No guest matches the filters." : "This host knows no guest.";
  draw(byId("guests"), shown.length ? table(shown, view, open) : el("p", { class: "empty" }, whyEmpty), pages);
}
