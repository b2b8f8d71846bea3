// SPDX-License-Identifier: Apache-2.0
// All that the page can change. Each action is one "leasehold" command, which makes every check
// itself. The guests and hosts here are sealed records, and a command names a guest by its UUID.
// A local guest has no record, and is named by its name and its host, from that host's sealed offer.

import { openDialog } from "./dialog.js";
import { draw, el } from "./dom.js";
import { button, gib, name } from "./widgets.js";

const MAX_NAMED_MEMBERS = 5;

const paragraph = text => el("p", {}, text);
const field = (label, input) => el("label", { class: "field" }, label, input);
const option = (value, ...label) => el("option", { value }, label);
const checkbox = attributes => el("input", { type: "checkbox", ...attributes });
const operandsOf = guest => guest.uuid ? [guest.uuid] : [guest.name, guest.host];

/** Returns an option for each host. Whether a guest may go there is for the command to say. */
function hostOptions(hosts) {
  const free = host => Math.max(0, host.memory_mib - host.used_mib);
  return hosts.map(host => option(host.name, host.name, host.memory_mib && ` (${gib(free(host))} free)`, host.reserved && ", reserved"));
}

/** Returns the field for --ignore-rules, which is shown only if one of the guests is in a group. */
function ruleOverride(guests) {
  const box = checkbox({ name: "ignore-rules" });
  return {
    field: guests.some(({ rules }) => rules?.together || rules?.apart)
      && el("label", { class: "check" }, box, "Ignore the rules to stay together or apart",
        el("code", { class: "soft whole" }, "--ignore-rules")),
    option: () => box.checked && "--ignore-rules",
  };
}

/** Opens the dialog of a command that moves these guests. */
function move(guests, { title, label, body, verb, options = [], operands = () => [], isReady }) {
  const override = ruleOverride(guests);
  const method = el("select", { name: "method" },
    option("", "Migrate live"),
    option("--cold", "Migrate live, or else reboot"),
    option("--restart", "Reboot on the other host"));
  openDialog({
    title,
    label,
    body: [body, field("Method", method), override.field],
    command: () => ({ verb, options: [...options, method.value, override.option()], operands: operands() }),
    progress: { canCancel: true },
    hasDryRun: true,
    isReady,
  });
}

export function start(guest, hosts) {
  const target = el("select", { name: "target" }, option("", "Its last host, or else the best one"), hostOptions(hosts));
  const override = ruleOverride([guest]);
  openDialog({
    title: `Start ${guest.name}`,
    label: "Start",
    body: [paragraph(`The guest was last on ${guest.host}. It starts only if it provably runs nowhere.`),
      field("Host", target), override.field],
    command: () => ({ verb: "start", options: [override.option()], operands: [guest.uuid, target.value].filter(Boolean) }),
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
  const target = el("select", { name: "target" }, hosts.length > 1 && option("", "Choose a host"), hostOptions(hosts));
  move([guest], {
    title: `Migrate ${guest.name}`,
    label: "Migrate",
    body: [paragraph(`The guest leaves ${guest.host}, and its new host becomes its home.`), field("New host", target)],
    verb: "migrate",
    operands: () => [guest.uuid, target.value || "HOST"],
    isReady: () => Boolean(target.value),
  });
}

export const sendHome = guest => move([guest], {
  title: `Send ${guest.name} home`,
  label: "Send home",
  body: paragraph(`The guest moves from ${guest.host} to its home, ${guest.home}.`),
  verb: "home",
  operands: () => [guest.uuid],
});

export const bringHome = (host, guests) => move(guests, {
  title: `Bring guests home to ${host.name}`,
  label: "Bring home",
  body: paragraph(`The guests whose home is ${host.name} move back there, one after the other.`),
  verb: "home",
  options: [`--host=${host.name}`],
});

export const sendAllHome = guests => move(guests, {
  title: "Send all guests home",
  label: "Send home",
  body: paragraph("Each guest that is away moves back to its home, whether or not the filters show it."),
  verb: "home",
});

export const drain = (host, guests) => move(guests, {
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

/**
 * Returns the field for a guest's group, which names the group's other guests.
 *
 * @param kind "together" or "apart"
 */
function groupField(kind, label, guest, guests) {
  const others = Map.groupBy(guests.filter(it => it.rules?.[kind] && it.uuid !== guest.uuid), it => it.rules[kind]);
  const members = el("span", { class: "soft small", "aria-live": "polite" });
  const input = el("input", { name: kind, value: guest.rules?.[kind], list: `groups-${kind}`, placeholder: "No group",
    autocomplete: "off", autocapitalize: "off", spellcheck: "false", oninput: showMembers });
  const group = () => input.value.trim();
  function showMembers() {
    const names = (others.get(group()) ?? []).map(it => it.name);
    const more = names.splice(MAX_NAMED_MEMBERS).length;
    draw(members, !group() ? "Give the guests the same group name."
      : !names.length ? "No other guest is in this group yet."
        : `${kind === "apart" ? "Not on" : "On"} one host with ${names.join(", ")}${more ? ` and ${more} more` : ""}.`);
  }
  showMembers();
  const groups = el("datalist", { id: `groups-${kind}` }, [...others.keys()].sort().map(it => option(it)));
  return { field: field(label, [input, groups, members]), value: group };
}

/** The command has only the rules that the user has changed, so it undoes nobody else's change. */
export function editRules(guest, hosts, guests) {
  const only = guest.rules?.only ?? [];
  // A rule may still name a host that was retired.
  const boxes = [...new Set([...hosts.map(host => host.name), ...only])].sort()
    .map(host => checkbox({ name: "only", value: host, checked: only.includes(host) }));
  const together = groupField("together", "Keep together", guest, guests);
  const apart = groupField("apart", "Keep apart", guest, guests);
  const change = (flag, before, now) => now !== (before ?? "") && `${flag}=${now || "none"}`;
  const options = () => [
    change("--only", only.join(), boxes.filter(box => box.checked).map(box => box.value).join()),
    change("--together", guest.rules?.together, together.value()),
    change("--apart", guest.rules?.apart, apart.value()),
  ];
  openDialog({
    title: `Placement rules of ${guest.name}`,
    label: "Save",
    body: [
      el("div", { class: "field", role: "group", "aria-label": "Run only on" }, "Run only on",
        el("div", { class: "choices" }, boxes.map(box => el("label", { class: "check" }, box, name(box.value)))),
        el("span", { class: "soft small" }, "Choose none to allow all hosts. If no chosen host is left, the guest stays down.")),
      el("div", { class: "pair" }, together.field, apart.field),
      paragraph("Saving moves no guest. A failover breaks the rule of a group if the guest would otherwise stay down."),
    ],
    command: () => ({ verb: "ha", options: options(), operands: [guest.uuid] }),
    isReady: () => options().some(Boolean),
  });
}

export const switchReservation = host => openDialog({
  title: host.reserved ? `End the reservation of ${host.name}` : `Reserve ${host.name}`,
  label: host.reserved ? "End reservation" : "Reserve",
  body: paragraph(host.reserved
    ? "The host takes the guests of other hosts again."
    : "The host then takes only guests whose home it is, or whose rule \"only\" names it, even in a failover. No guest is moved now."),
  command: () => ({ verb: "ha", options: [`--${host.reserved ? "unreserve" : "reserve"}=${host.name}`] }),
});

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
