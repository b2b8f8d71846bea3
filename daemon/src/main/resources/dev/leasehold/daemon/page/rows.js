// SPDX-License-Identifier: Apache-2.0
// Makes one row for each guest and each host of the document.
//
// Whoever can write to the share chooses the names in leases. Only the member "sealed" of a row
// comes from a record that is sealed with the cluster key, so links and commands use only that.
// The exception is a row with "local_disk", all of which comes from the sealed offer of its host.

const compareNames = new Intl.Collator("en", { numeric: true }).compare;
const URGENCY = { bad: 0, warn: 1, info: 2, ok: 2, none: 2 };
const isStopped = row => row.state === "stopped";
const urgentFirst = (a, b) => a.urgency - b.urgency || isStopped(a) - isStopped(b) || compareNames(a.name, b.name);

/** The states in which a guest runs, as in GuestState.runs(). */
export const RUNS = ["running", "stopping", "migrating", "moving_cold"];

const GUEST_TONES = {
  ...Object.fromEntries(RUNS.map(state => [state, "ok"])),
  active: "ok", paused: "warn", failing_over: "warn", waiting_for_host: "warn",
  waiting_for_fencing: "bad", failed: "bad",
};

const HOST_TONES = {
  alive: "ok", drained: "info", takes_no_guests: "info", unresponsive: "warn", failing: "warn", outage: "warn",
  waits_for_storage: "warn",
  down: "bad", damaged: "bad", missing: "bad", lost: "bad", not_joined: "bad", at_risk: "bad",
};

const OUTAGES = ["storage_outage", "storage_full"];

export const needsAttention = row => row.urgency < URGENCY.ok;

export const hasProcess = guest => [...RUNS, "paused", "active"].includes(guest.state);

/** Returns the rows of the guests, the most urgent first. */
export function guestRows({ report, problems }) {
  const isAlarm = problem => problem.guest && problem.severity === "critical" && !problem.muted;
  const inAlarm = new Set(problems.filter(isAlarm).map(problem => problem.guest));
  return report.guests.map(guest => {
    // A guest that runs, but whose image was removed, for example, is not shown in green.
    const tone = hasProcess(guest) && inAlarm.has(guest.name) ? "bad" : GUEST_TONES[guest.state] ?? "none";
    const flaw = !guest.protected ? "bad" : guest.ha === "blocked" ? "warn" : "ok";
    return {
      ...guest,
      tone,
      urgency: Math.min(URGENCY[tone], URGENCY[flaw]),
      isAway: Boolean(guest.home) && guest.home !== guest.host,
      sealed: guest.uuid ? guest : undefined,
    };
  }).sort(urgentFirst);
}

function thisHost({ report, here, daemon, hosts, usage }) {
  const isJoining = daemon.lockspaces.some(space => space.health === "joining");
  // A daemon that serves only VDSM renews other lockspaces than that of the lease store.
  const state = here?.health.replace("well", "alive") ?? (usage?.is_protected ? "alive" : isJoining ? "joining" : "not_joined");
  return { ...hosts.find(host => host.host_id === here?.host_id), name: report.host.name, own: true, state };
}

/** Returns the rows of the hosts, the most urgent first, each with its rows of guestRows(). */
export function hostRows(status, guests) {
  const found = new Map();
  const addIfMissing = host => found.has(host.name) || found.set(host.name, host);
  addIfMissing(thisHost(status));
  const others = status.hosts.filter(host => host.listed && !host.own);
  // Two daemons with one name are two machines, such as a clone and its original.
  others.filter(host => !host.run)
    .forEach(host => found.set(found.has(host.name) ? `${host.name}\n${host.host_id}` : host.name, host));
  // A "leasehold run" has a host id of its own, and says nothing about a host that has a daemon.
  others.forEach(addIfMissing);
  status.report.offline_hosts.forEach(host => addIfMissing({ ...host, state: "down" }));
  const sealed = new Map(status.page?.cluster.map(host => [host.name, host]));
  sealed.forEach(({ name }) => addIfMissing({ name, state: "unknown" }));

  const published = new Map(status.report.hosts.map(host => [`${host.host_id} ${host.generation}`, host]));
  const drained = new Set(status.problems.filter(it => it.kind === "host_drained").map(it => it.host));
  // If no host can renew, all hosts are in one state, whatever this host has last read of them.
  const isCommonOutage = status.problems.some(it => OUTAGES.includes(it.kind) && it.reachable === "false");
  const byHost = Map.groupBy(guests.filter(guest => !isStopped(guest)), guest => guest.host);
  return [...found].map(([key, host]) => {
    const its = byHost.get(key) ?? [];
    const closed = its.some(hasProcess) ? "takes_no_guests" : "drained";
    const seen = host.state === "alive" && drained.has(key) ? closed : host.state;
    const isUp = host.own || (host.host_id && ["alive", "unknown"].includes(host.state));
    const state = isCommonOutage && isUp ? "waits_for_storage" : seen;
    const tone = HOST_TONES[state] ?? "none";
    return {
      ...published.get(`${host.host_id} ${host.generation}`),
      ...host,
      key,
      isAlive: host.state === "alive" && !isCommonOutage,
      words: state.replaceAll("_", " "),
      tone,
      urgency: URGENCY[tone],
      guests: its,
      sealed: sealed.get(key),
      canMoveGuests: sealed.get(key)?.alive && URGENCY[tone] === URGENCY.ok,
    };
  }).sort(urgentFirst);
}

/** Returns the sealed records of the hosts that take guests. */
export const openHosts = hosts => hosts.filter(host => host.canMoveGuests && !host.sealed.drained).map(host => host.sealed);
