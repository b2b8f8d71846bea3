// SPDX-License-Identifier: Apache-2.0
// All that the page can change. Each action is one "leasehold" command, which makes every check
// itself. The guests and hosts here are sealed records, and a command names a guest by its UUID.
// A local guest has no record, and is named by its name and its host, from that host's sealed offer.

import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { button, gib } from "./widgets.js";

const paragraph = text => el("p", {}, text);
const field = (label, input) => el("label", { class: "field" }, label, input);
const option = (value, ...label) => el("option", { value }, label);
const operandsOf = guest => guest.uuid ? [guest.uuid] : [guest.name, guest.host];

/** Returns an option for each host, the one with the most free memory first. */
function hostOptions(hosts) {
  const free = host => Math.max(0, host.memory_mib - host.used_mib);
  return hosts.toSorted((a, b) => free(b) - free(a))
    .map(host => option(host.name, host.name, host.memory_mib && ` (${gib(free(host))} free)`));
}

/** Opens the dialog of a command that moves guests. */
function move({ title, label, body, verb, options = [], operands = () => [] }) {
  const method = el("select", { name: "method" },
    option("", "Migrate live"),
    option("--cold", "Migrate live, or else reboot"),
    option("--restart", "Reboot on the other host"));
  openDialog({
    title,
    label,
    body: [body, field("Method", method)],
    command: () => ({ verb, options: [...options, method.value], operands: operands() }),
    progress: { canCancel: true },
    hasDryRun: true,
  });
}

export function start(guest, hosts) {
  const target = el("select", { name: "target" }, option("", "Its last host, or else the best one"), hostOptions(hosts));
  openDialog({
    title: `Start ${guest.name}`,
    label: "Start",
    body: [paragraph(`The guest was last on ${guest.host}. It starts only if it provably runs nowhere.`),
      field("Host", target)],
    command: () => ({ verb: "start", operands: [guest.uuid, target.value].filter(Boolean) }),
    progress: {},
  });
}

export const startLocal = guest => openDialog({
  title: `Start ${guest.name}`,
  label: "Start",
  body: paragraph(`The guest starts on ${guest.host}, which has its disks.`),
  command: () => ({ verb: "start", operands: operandsOf(guest) }),
  progress: {},
});

export const stop = guest => openDialog({
  title: `Stop ${guest.name}`,
  label: "Stop",
  body: paragraph("The guest is asked to shut down if it runs, and no host restarts it afterwards."),
  command: () => ({ verb: "stop", operands: operandsOf(guest) }),
  progress: { offer: () => button("destroy", "Destroy", () => destroy(guest), { class: "danger" }) },
});

const destroy = guest => openDialog({
  title: `Destroy ${guest.name}`,
  label: "Destroy",
  body: paragraph("The guest ends at once, as in a power cut, and loses what it has not written. Its disks stay."),
  command: () => ({ verb: "stop", options: ["--force"], operands: operandsOf(guest) }),
  progress: {},
  isDangerous: true,
});

export function migrate(guest, hosts) {
  const target = el("select", { name: "target" }, hostOptions(hosts));
  move({
    title: `Migrate ${guest.name}`,
    label: "Migrate",
    body: [paragraph(`The guest leaves ${guest.host}, and its new host becomes its home.`), field("New host", target)],
    verb: "migrate",
    operands: () => [guest.uuid, target.value],
  });
}

export const sendHome = guest => move({
  title: `Send ${guest.name} home`,
  label: "Send home",
  body: paragraph(`The guest moves from ${guest.host} to its home, ${guest.home}.`),
  verb: "home",
  operands: () => [guest.uuid],
});

export const bringHome = host => move({
  title: `Bring guests home to ${host.name}`,
  label: "Bring home",
  body: paragraph(`The guests whose home is ${host.name} move back there, one after the other.`),
  verb: "home",
  options: [`--host=${host.name}`],
});

export const sendAllHome = () => move({
  title: "Send all guests home",
  label: "Send home",
  body: paragraph("Each guest that is away moves back to its home, whether or not the filters show it."),
  verb: "home",
});

export const drain = host => move({
  title: `Drain ${host.name}`,
  label: "Drain",
  body: paragraph(`The running guests move to other hosts, and ${host.name} takes no guests until you end the drain.`),
  verb: "drain",
  options: ["--yes"], // The dry run has shown the warning about slow storage.
  operands: () => [host.name],
});

export const endDrain = host => openDialog({
  title: `End the drain of ${host.name}`,
  label: "End drain",
  body: paragraph("The host takes guests again, and no further guest leaves it. Its former guests stay where they are until you bring them home."),
  command: () => ({ verb: "drain", options: ["--end"], operands: [host.name] }),
});

export function switchHa(guest) {
  const setting = guest.ha === "off" ? "on" : "off";
  openDialog({
    title: `Turn ${setting} HA for ${guest.name}`,
    label: `Turn ${setting}`,
    body: paragraph(setting === "on"
      ? "The guest is restarted when it crashes, and fails over when its host dies."
      : "The guest stays down when it crashes or its host dies. Its leases are not affected."),
    command: () => ({ verb: "ha", operands: [guest.uuid, setting] }),
  });
}

export const mute = problem => openDialog({
  title: problem.muted ? "Unmute this problem" : "Mute this problem",
  label: problem.muted ? "Unmute" : "Mute",
  body: [el("blockquote", {}, problem.words), paragraph(problem.muted
    ? "The problem counts again for the verdict, notifications and alerts."
    : "The problem is still shown, but raises no alarm on any host until it ends or gets worse.")],
  command: () => ({ verb: "mute", options: [problem.muted && "--end"], operands: [problem.kind, problem.mute_subject] }),
});

export function confirmFence(host) {
  const typed = el("input", { name: "confirm", autocomplete: "off", autocapitalize: "off", spellcheck: "false" });
  openDialog({
    title: `Confirm that ${host.name} is fenced`,
    label: "Its power is off",
    body: [
      el("p", { class: "alert bad" },
        `If ${host.name} still runs, its guests and those that start elsewhere destroy the same disks.`),
      paragraph("This frees the host's leases, but does not power it off. Do that first, and make sure that "
        + "it is off: a host that has only lost its network or its storage may still write."),
      field(`Type ${host.name} to confirm`, typed),
    ],
    command: () => ({ verb: "fenced", options: ["--yes"], operands: [host.name] }),
    // The command ends by watching for late writes, so nothing may cut it short.
    progress: { mustFinish: true },
    isDangerous: true,
    isReady: () => typed.value.trim() === host.name,
  });
}
