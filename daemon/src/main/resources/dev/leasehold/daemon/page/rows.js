// SPDX-License-Identifier: Apache-2.0
// Joins the lists of the report into one row for each guest and each host.
//
// Whoever can write to the share chooses the names in leases. Only the member "sealed" of a row
// comes from a record that is sealed with the cluster key, so links and commands use only that.

const compareNames = new Intl.Collator("en", { numeric: true }).compare;
const URGENCY = { bad: 0, warn: 1, info: 2, ok: 2, none: 2 };
const isOver = row => ["stopped", "left"].includes(row.state);
const urgentFirst = (a, b) =>
  a.urgency - b.urgency || isOver(a) - isOver(b) || compareNames(a.name, b.name);

/** The words and the tone for a holder of leases, by the state of its host. */
const BY_HOST = {
  alive: ["running", "ok"],
  silent: ["host unresponsive", "warn"],
  dead: ["host dead", "bad"],
  left: ["host has left", "warn"],
  unknown: ["not known", "none"],
};

/** The same by the state of this host's own leases, which is newer than the guest's record. */
const BY_OWN_LEASES = {
  kept: ["no holder", "none"],
  failing: ["at risk", "warn"],
  outage: ["kept in outage", "warn"],
  at_risk: ["at risk", "bad"],
  lost: ["lost", "bad"],
  stopping: ["being stopped", "bad"],
  ended: ["stopped", "bad"],
  paused: ["paused", "warn"],
};

const GUEST_TONES = {
  running: "ok", active: "ok", paused: "warn", failing_over: "warn", waiting_for_host: "warn",
  waiting_for_fencing: "bad", failed: "bad",
};

const HOST_TONES = {
  alive: "ok", drained: "info", silent: "warn", failing: "warn", outage: "warn", offline: "warn",
  dead: "bad", damaged: "bad", missing: "bad", lost: "bad", not_joined: "bad", at_risk: "bad",
};

/** Returns the processes that hold leases on any host, and those that have lost them on this one. */
function holders(report) {
  const found = new Map();
  const spaces = new Map(report.lockspaces.map(space => [space.name, space]));
  const add = (lease, host, { pid, name }, state) => {
    const key = JSON.stringify([host, pid, name, state]);
    if (!found.has(key)) found.set(key, { label: name || (pid ? `process ${pid}` : ""), host, state, disks: [] });
    found.get(key).disks.push((lease.disk || `lease ${lease.lease}`) + (lease.mode === "shared" ? " (shared)" : ""));
  };
  for (const lease of report.leases) {
    const health = spaces.get(lease.lockspace)?.health;
    const state = health in BY_OWN_LEASES ? health : health ? "alive" : "unknown";
    if (!lease.holders.length) add(lease, report.host, {}, "kept");
    lease.holders.forEach(holder => add(lease, report.host, holder, holder.being_stopped ? "stopping" : state));
  }
  for (const lease of report.leases_of_others) {
    const host = spaces.get(lease.lockspace)?.hosts.find(it => it.host_id === lease.host_id);
    const owner = lease.state === "dead" || !host ? lease : host;
    add(lease, lease.host || `host id ${lease.host_id}`, lease, owner.state);
  }
  const holding = new Set(report.leases.flatMap(lease => lease.holders.map(holder => holder.pid)));
  for (const { name, pid, fate, clock } of report.stopped) {
    const holder = { label: name, host: report.host, disks: [] };
    if (fate !== "runs") found.set(name, { ...holder, state: fate, at: clock });
    else if (!holding.has(pid)) found.set(name, { ...holder, state: "stopping" });
  }
  return [...found.values()];
}

/** Returns the row for a guest of the report, for a holder of leases, or for both together. */
function guestRow(guest, holder) {
  const isByRecord = !holder
    || (guest && !["active", "stopped"].includes(guest.state) && !(holder.state in BY_OWN_LEASES));
  const [words, tone] = isByRecord
    ? [guest.state_words, GUEST_TONES[guest.state] ?? "none"]
    : BY_OWN_LEASES[holder.state] ?? BY_HOST[holder.state] ?? BY_HOST.unknown;
  const isUnprotected = guest?.protected === false;
  const flaw = isUnprotected ? "bad" : guest?.ha === "blocked" ? "warn" : "ok";
  return {
    name: guest?.name ?? holder.label.replace(/^guest /, ""),
    host: (guest ?? holder).host,
    state: (isByRecord ? guest : holder).state,
    words: holder?.at ? `${words} at ${holder.at}` : words,
    tone,
    urgency: Math.min(URGENCY[tone], URGENCY[flaw]),
    cause: isByRecord || guest?.state !== "unknown" ? guest?.cause : "",
    disks: (holder?.disks ?? guest.recorded_disks).toSorted(compareNames),
    isUnprotected,
    isAway: Boolean(guest?.home) && guest.home !== guest.host,
    sealed: guest?.uuid ? guest : undefined,
  };
}

export const needsAttention = row => row.urgency < URGENCY.ok;

/** Returns the rows of the guests, the most urgent first. */
export function guestRows(report) {
  const withoutHolder = new Set(report.guests);
  const byLabel = Map.groupBy(report.guests, guest => `guest ${guest.name}`);
  const rows = holders(report).flatMap(holder => {
    const named = byLabel.get(holder.label) ?? [];
    const onHost = named.filter(it => it.host === holder.host);
    // A stopped guest may have left its name to a new one.
    const guest = onHost.find(it => it.state !== "stopped") ?? onHost[0];
    withoutHolder.delete(guest);
    // The shared leases of a dead host stay when its guest runs elsewhere.
    return !guest && named.length && holder.state === "dead" ? [] : [guestRow(guest, holder)];
  });
  return [...rows, ...[...withoutHolder].map(guest => guestRow(guest))].sort(urgentFirst);
}

const hostTone = host => HOST_TONES[host.state] ?? "none";
const hostUrgency = host => URGENCY[hostTone(host)];

/** Returns the hosts by their names, each with the worst state that it has in any lockspace. */
function daemons(report) {
  const found = new Map();
  for (const space of report.lockspaces) {
    const names = new Set();
    for (const seen of space.hosts.filter(it => it.listed && !it.of_run).sort((a, b) => b.own - a.own)) {
      const host = { ...seen, store: report.lockspaces.length > 1 && space.store };
      if (host.own && space.health !== "well") Object.assign(host, { state: space.health, silence: null });
      // Two daemons with one name in one lockspace are two machines, such as a clone and its original.
      const key = names.has(host.name) ? `${host.name}\n${host.host_id}` : host.name;
      names.add(host.name);
      const before = found.get(key);
      if (!before || before.state === "left" || hostUrgency(host) < hostUrgency(before)) found.set(key, host);
    }
  }
  if (![...found.values()].some(host => host.own)) {
    const state = report.lockspaces.some(space => space.health === "joining") ? "joining" : "not_joined";
    const { host: name, version, watchdog_protects } = report;
    found.set(name, { name, own: true, state, version, watchdog_protects });
  }
  return found;
}

/** Returns the rows of the hosts, the most urgent first, each with its rows of guestRows(). */
export function hostRows(report, guests) {
  const found = daemons(report);
  const addIfMissing = host => found.has(host.name) || found.set(host.name, host);
  // A "leasehold run" has a host id of its own, and says nothing about a host that has a daemon.
  report.lockspaces.flatMap(space => space.hosts)
    .filter(host => host.listed && host.of_run && host.state !== "left")
    .sort((a, b) => hostUrgency(b) - hostUrgency(a))
    .forEach(addIfMissing);
  for (const { name, since } of report.offline_hosts) {
    if (found.get(name)?.state === "left") found.delete(name);
    addIfMissing({ name, state: "offline", silence: `since ${since}` });
  }
  const sealed = new Map(report.cluster?.hosts.map(host => [host.name, host]));
  sealed.forEach(({ name }) => addIfMissing({ name, state: "unknown" }));
  const byHost = Map.groupBy(guests.filter(guest => !isOver(guest)), guest => guest.host);
  // A released host id, such as that of a fenced host, is no host unless a sealed record says so.
  const isHost = ([key, host]) => host.state !== "left" || !report.cluster || sealed.has(key);
  return [...found].filter(isHost).map(([key, seen]) => {
    const isDrained = seen.state === "alive" && report.drained_hosts.includes(key);
    const host = isDrained ? { ...seen, state: "drained" } : seen;
    return {
      ...host,
      key,
      words: host.state === "silent" ? "unresponsive" : host.state.replace("_", " "),
      tone: hostTone(host),
      urgency: hostUrgency(host),
      guests: byHost.get(host.name) ?? [],
      sealed: sealed.get(key),
      canMoveGuests: sealed.get(key)?.alive && hostUrgency(host) === URGENCY.ok,
    };
  }).sort(urgentFirst);
}
