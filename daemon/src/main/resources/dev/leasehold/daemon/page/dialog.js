// SPDX-License-Identifier: Apache-2.0
// The dialog that precedes every action. It shows the command, and runs it when the user confirms.

import { byId, draw, el, printable } from "./dom.js";
import { follow } from "./progress.js";
import { outputOf, spawn } from "./session.js";
import { button, icon, spinner } from "./widgets.js";

/** Quotes an argument for display, because the user may copy the command into a shell. */
const quoted = word => (/^[\w./=:,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** The "--" keeps an operand that begins with a hyphen from being taken for an option. */
const argv = ({ verb, options = [], operands = [] }, ...more) =>
  ["leasehold", verb, ...more, ...options.filter(Boolean), ...(operands.length ? ["--", ...operands] : [])];

/** Shows the output of a command's --dry-run. Only the run that was started last counts. */
class DryRun {
  element = el("div", { class: "dry-run", "aria-live": "polite" });
  #process;

  /** Calls onEnd with whether the command has succeeded, unless another run has replaced this one. */
  start(command, onEnd) {
    this.stop();
    const process = (this.#process = spawn(argv(command, "--dry-run")));
    const end = (isClean, output) => {
      if (process !== this.#process) return;
      draw(this.element,
        el("h3", {}, icon(isClean ? "ok" : "warn"), isClean ? "Dry run" : "The dry run has found obstacles"),
        el("div", { class: "output", tabindex: 0 }, el("pre", {}, output)));
      onEnd(isClean);
    };
    draw(this.element, el("h3", {}, spinner(), "Dry run: checking what would happen"));
    outputOf(process).then(output => end(true, output), error => end(false, error.message));
  }

  stop() {
    const process = this.#process;
    this.#process = undefined;
    draw(this.element);
    process?.close("cancelled");
  }
}

/**
 * Opens the dialog of an action.
 *
 * @param label the text of the button that confirms
 * @param body the explanation and the fields
 * @param command returns { verb, options, operands } for the present values of the fields
 * @param progress the options of follow() for a long command; the dialog itself waits for a short one
 * @param hasDryRun whether the user can confirm only after the command's dry run
 * @param isReady returns whether the fields allow the action
 */
export function openDialog({ title, label, body, command, progress, hasDryRun, isDangerous, isReady = () => true }) {
  const dryRun = new DryRun();
  const commandLine = el("code", { class: "soft small" });
  const failure = el("div", { role: "alert" });
  const fields = el("fieldset", { oninput: review, onchange: review }, body);
  const confirm = el("button", { class: isDangerous ? "danger" : "primary", "data-action": "confirm" }, label);
  const cancel = button("close", "Cancel", () => dialog.close(), { class: "plain" });
  const dialog = el("dialog", { "aria-label": title, onclose },
    el("form", { onsubmit },
      el("h2", {}, title), fields, dryRun.element, commandLine, failure, el("footer", {}, confirm, cancel)));

  function review() {
    const line = printable(argv(command()).map(quoted).join(" "));
    draw(failure);
    if (!hasDryRun || !isReady()) {
      dryRun.stop();
      confirm.textContent = label;
      confirm.disabled = !isReady();
    } else if (line !== commandLine.textContent) {
      confirm.disabled = true;
      dryRun.start(command(), isClean => {
        confirm.textContent = isClean ? label : "Try anyway";
        confirm.disabled = false;
      });
    }
    commandLine.textContent = line;
  }

  function setBusy(isBusy) {
    fields.disabled = confirm.disabled = cancel.disabled = isBusy;
    draw(confirm, isBusy && spinner(), label);
  }

  async function onsubmit(event) {
    event.preventDefault();
    setBusy(true);
    try {
      if (progress) follow(title, argv(command()), progress);
      else await outputOf(spawn(argv(command())));
      dialog.close();
      if (progress) byId("jobs").focus();
    } catch (error) {
      draw(failure, el("p", { class: "alert bad" }, error.message));
      setBusy(false);
      // The user must learn of the failure even if Escape has closed the dialog meanwhile.
      if (!dialog.open) show();
      cancel.focus();
    }
  }

  function onclose() {
    dryRun.stop();
    dialog.remove();
  }

  function show() {
    document.body.append(dialog);
    dialog.showModal();
  }

  review();
  show();
}
