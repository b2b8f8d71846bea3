// SPDX-License-Identifier: Apache-2.0
// Shows a card with the output of each long command that this page has started. Cockpit ends the
// command with the page, but the daemons continue what it has requested. The card of a
// command that has succeeded leaves by itself, and any other card stays until it is dismissed.

import { byId, draw, el, redraw } from "./dom.js";
import { spawn } from "./session.js";
import { button, icon, note, spinner } from "./widgets.js";

const CTRL_C = "\x03";
const CTRL_D = "\x04";
const INTERRUPTED = 130;
const SUCCESS_SHOWN_MS = 10_000;

const commands = new Set();
let count = 0;

const dismiss = command => commands.delete(command) && redraw();

/**
 * Runs a command, and follows its output on a card.
 *
 * @param canCancel whether the card can send a Ctrl-C, for which the command gets a terminal
 * @param mustFinish whether the command does the work itself, and so has to outlive the page
 * @param offer returns a button that the card shows unless the command has succeeded
 */
export function follow(title, argv, { canCancel, mustFinish, offer }) {
  const process = spawn([...(mustFinish ? ["setsid", "--fork", "--wait"] : []), ...argv], { pty: Boolean(canCancel) });
  const command = { key: ++count, title, process, canCancel, offer, state: "running", output: "" };
  const update = (state, text = "") => {
    command.state = state;
    command.output += text;
    redraw();
  };
  process.stream(text => update(command.state, text));
  const succeed = () => {
    update("done");
    setTimeout(() => dismiss(command), SUCCESS_SHOWN_MS);
  };
  process.then(succeed, error =>
    update(error.exit_status === INTERRUPTED ? "cancelled" : "failed", error.problem ? error.message : ""));
  // Nobody could answer a question on that terminal, so its input ends at once.
  if (canCancel) process.input(CTRL_D, true);
  commands.add(command);
  redraw();
}

function card(command) {
  const { key, title, state, output } = command;
  const isRunning = ["running", "cancelling"].includes(state);
  const cancel = () => {
    command.process.input(CTRL_C, true);
    command.state = "cancelling";
    redraw();
  };
  return el("section", { class: "card job", "data-key": key, "data-state": state },
    el("header", {},
      isRunning ? spinner() : icon(state === "done" ? "ok" : "warn"),
      el("h2", { "aria-live": "polite" }, `${title}: ${state === "running" ? "in progress" : state}`),
      state !== "done" && command.offer?.(),
      state === "running" && command.canCancel && button("cancel", "Cancel", cancel),
      !isRunning && button("dismiss", "Dismiss", () => dismiss(command))),
    output && el("div", { class: "output", tabindex: 0 }, el("pre", {}, output)),
    isRunning && note("This continues if you close the page."));
}

export const drawProgress = () => draw(byId("jobs"), [...commands].map(card));
