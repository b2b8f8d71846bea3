// SPDX-License-Identifier: Apache-2.0
// The page's way to its host: through Cockpit, or else by HTTP to the daemon's read-only listener.

import { printable, redraw } from "./dom.js";

/** Cockpit's API, which is undefined if the daemon's listener has served the page. */
export const cockpit = window.cockpit;

const SOCKET = "/run/sanlock/status.sock";
const TIMEOUT_MS = 30_000;
export const NO_ANSWER = 'The daemon does not answer. Run "leasehold status" on its host to learn why.';

const superuser = cockpit?.dbus(null, { bus: "internal" }).proxy("cockpit.Superuser", "/superuser");
superuser?.addEventListener("changed", redraw);

/** Whether to offer actions. It is Cockpit that refuses them without administrative access. */
export const isAdmin = () => ![undefined, "init", "none"].includes(superuser?.Current);

export const hasLimitedAccess = () => superuser?.Current === "none";

/** A preloaded frame has no width, even before Cockpit has told it that it is hidden. */
export const isHidden = () => (cockpit ?? document).hidden || !innerWidth;

/** Gives our entry in Cockpit's menu the sign of a verdict, unless all is well. */
export function showInMenu({ level, words }) {
  const type = { notice: "info", warning: "warning", unknown: "warning", critical: "error" }[level];
  const sign = type ? { type, title: printable(words) } : null;
  cockpit?.transport.control("notify", { page_status: sign });
}

/** Runs a program as root, without a shell. Its errors are part of its output. */
export const spawn = (argv, options) =>
  cockpit.spawn(argv, { superuser: "require", err: "out", environ: ["LC_ALL=C.UTF-8", "TERM=dumb"], ...options });

/** Resolves to the output of a process of spawn(), or rejects with that output as the message. */
export const outputOf = process => new Promise((resolve, reject) =>
  process.then(resolve, (error, output) => reject(new Error(output?.trim() || error.message))));

/** Resolves to the daemon's document, or rejects with a message for the user. */
export async function readStatus() {
  try {
    return JSON.parse(await (cockpit ? askSocket() : askListener()));
  } catch (error) {
    throw new Error(error.message === "access-denied"
      ? 'Only administrators and the group "sanlock" may see the cluster.'
      : NO_ANSWER);
  }
}

async function askListener() {
  const response = await fetch("status.json", { signal: AbortSignal.timeout(TIMEOUT_MS) });
  return response.text();
}

function askSocket() {
  return new Promise((resolve, reject) => {
    // The channel is binary, because a message may end in the middle of a character.
    const channel = cockpit.channel({ payload: "stream", unix: SOCKET, superuser: "try", binary: true });
    const timer = setTimeout(() => channel.close("timeout"), TIMEOUT_MS);
    const parts = [];
    channel.addEventListener("message", (_, part) => parts.push(part));
    channel.addEventListener("control", (_, { command }) => command === "done" && channel.close());
    channel.addEventListener("close", (_, { problem, message }) => {
      clearTimeout(timer);
      // The bridge of Debian 13 tells of a lack of permission only in its message.
      if (problem) reject(new Error(message?.includes("[Errno 13]") ? "access-denied" : problem));
      else resolve(new Blob(parts).text());
    });
    channel.send(new TextEncoder().encode(isHidden() ? "hidden-page\n" : "page\n"));
  });
}
