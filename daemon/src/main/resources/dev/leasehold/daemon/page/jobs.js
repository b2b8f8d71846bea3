// SPDX-License-Identifier: Apache-2.0
// Runs long commands as transient units of systemd, because Cockpit kills what it has spawned when
// the browser closes. A unit and its output stay until they are dismissed, so every page finds them.

import { byId, draw, el, redraw } from "./dom.js";
import { isAdmin, outputOf, spawn } from "./session.js";
import { button, icon, note, spinner } from "./widgets.js";

/** The output is kept in memory, so that a host with a read-only system disk can be drained. */
const DIRECTORY = "/run/leasehold-page";
const IDLE_POLL_MS = 10_000;

/** systemd expands $ and % in a command, by rules that vary with its version, so neither may occur. */
const PLAIN_ARGUMENT = /^[\w.=:-]+$/;

/** The exit status of a command that was stopped on this host, or on the host to which it was forwarded. */
const INTERRUPTED = ["143", "130"];

/** The value of ExecMainCode for a process that a signal has killed. */
const KILLED = "2";

const run = (...argv) => outputOf(spawn(argv));

/** A unit with a fixed name, so systemd runs only one command of its kind at a time. */
class Job {
  #shown;
  #error;
  #polledAt = 0;

  constructor(kind, elementId, canCancel) {
    this.unit = `leasehold-page-${kind}.service`;
    this.log = `${DIRECTORY}/${kind}.log`;
    this.elementId = elementId;
    this.canCancel = canCancel;
  }

  /** Resolves to the state of the unit, or to undefined if there is none. */
  async #read() {
    const text = await run("systemctl", "show", this.unit,
      "--property=ActiveState,SubState,Description,ExecMainCode,ExecMainStatus,ExecMainStartTimestamp");
    const unit = Object.fromEntries(text.split("\n").map(line => line.split(/=(.*)/)));
    if (!unit.ActiveState || unit.ActiveState === "inactive") return undefined;
    const hasEnded = ["exited", "failed"].includes(unit.SubState);
    return {
      title: unit.Description,
      started: unit.ExecMainStartTimestamp,
      state: !hasEnded ? "running" : unit.SubState === "exited" && unit.ExecMainStatus === "0" ? "done" : "failed",
      wasInterrupted: INTERRUPTED.includes(unit.ExecMainStatus) || unit.ExecMainCode === KILLED,
      isStopping: unit.ActiveState === "deactivating",
      removal: unit.SubState === "failed" ? "reset-failed" : "stop",
    };
  }

  async #refresh() {
    this.#polledAt = Date.now();
    const job = await this.#read();
    // The output is read after the state, so that of an ended command is complete.
    this.#shown = job && { ...job, output: await run("tail", "--lines=5000", this.log).catch(() => "") };
  }

  /** Does a step, and shows its error on the job's card. */
  async #attempt(step) {
    try {
      await step?.();
      await this.#refresh();
      this.#error = undefined;
    } catch (error) {
      this.#error = error.message;
    }
    redraw();
  }

  async poll() {
    if (this.#shown?.state === "running" || Date.now() - this.#polledAt > IDLE_POLL_MS) await this.#attempt();
  }

  async #removeEnded() {
    const job = await this.#read();
    if (job?.state === "running") throw new Error(`"${job.title}" is still running. Try again when it has ended.`);
    if (job) await run("systemctl", job.removal, this.unit);
  }

  async start(title, argv) {
    const odd = argv.find(argument => !PLAIN_ARGUMENT.test(argument));
    if (odd !== undefined) throw new Error(`"${odd}" has special characters. Run the command in a terminal.`);
    await this.#removeEnded();
    await run("install", "--directory", "--mode=700", DIRECTORY);
    await run("systemd-run", "--quiet", "--remain-after-exit", `--unit=${this.unit}`,
      `--description=${title.replace(/[^\p{L}\p{N} ._-]/gu, "?").slice(0, 200)}`,
      `--property=StandardOutput=truncate:${this.log}`, "--property=KillMode=mixed",
      "--property=TimeoutStopSec=20min", "--setenv=LC_ALL=C.UTF-8", "--", ...argv);
    await this.#attempt();
  }

  card() {
    if (!this.#shown) return undefined;
    const { title, started, state, isStopping, wasInterrupted, output } = this.#shown;
    const isRunning = state === "running";
    const result = isStopping ? "stopping" : state === "failed" && wasInterrupted ? "interrupted" : state;
    // The command aborts its migration at the first signal. A second signal could leave a guest shut
    // off, and "stop" sends only one, however often it is asked.
    const interrupt = () => run("systemctl", "stop", "--no-block", this.unit);
    return el("section", { id: this.elementId, class: "card job", "data-key": this.unit, "data-state": state },
      el("header", {},
        isRunning ? spinner() : icon(state === "done" ? "ok" : "warn"),
        el("h2", { "aria-live": "polite" }, `${title}: ${result}`),
        isRunning && !isStopping && this.canCancel && button("cancel", "Cancel", () => this.#attempt(interrupt)),
        !isRunning && button("dismiss", "Dismiss", () => this.#attempt(() => this.#removeEnded()))),
      this.#error && el("p", { class: "alert bad" }, this.#error),
      el("div", { class: "output", tabindex: 0 }, el("pre", {}, output || "No output yet.")),
      note(`Started ${started}.${isRunning ? " It continues if you close this page." : ""}`));
  }
}

export const moveJob = new Job("move", "job", true);

/** A fence must not wait for a drain. It has no Cancel, because it ends by watching for late writes. */
export const fenceJob = new Job("fence", "fence-job", false);

const JOBS = [fenceJob, moveJob];

export const pollJobs = () => isAdmin() && Promise.all(JOBS.map(job => job.poll()));

export const drawJobs = () => draw(byId("jobs"), isAdmin() && JOBS.map(job => job.card()));
