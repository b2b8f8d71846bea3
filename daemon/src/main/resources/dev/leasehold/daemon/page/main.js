// SPDX-License-Identifier: Apache-2.0
// The page "High availability", for Cockpit and for the daemon's listener. It polls the daemon's
// report, and has one module draw each section. It decides nothing: see actions.js.

import { byId, draw, el } from "./dom.js";
import { drawGuests } from "./guests.js";
import { drawHistory, refreshHistory } from "./history.js";
import { drawHosts } from "./hosts.js";
import { drawProgress } from "./progress.js";
import { guestRows, hostRows } from "./rows.js";
import { hasLimitedAccess, isHidden, readReport } from "./session.js";
import { drawStorage } from "./storage.js";
import { followTheme } from "./theme.js";
import { drawVerdict, splitVerdict } from "./verdict.js";
import { prose } from "./widgets.js";

const POLL_MS = 2000;
const OLD_AFTER_MS = 15_000;

/** The last report with its rows, and when it first arrived: the host's clock may differ from ours. */
let view;

/** Why the last attempt has brought no report. */
let failure;

const isOld = () => Boolean(view) && (Boolean(failure) || Date.now() - view.arrivedAt > OLD_AFTER_MS);

async function pollReport() {
  try {
    const report = await readReport();
    const guests = guestRows(report);
    const arrivedAt = report.time === view?.report.time ? view.arrivedAt : Date.now();
    view = { report, guests, hosts: hostRows(report, guests), arrivedAt };
    failure = undefined;
    refreshHistory(report);
  } catch (error) {
    failure = error.message;
  }
  drawPage();
}

function staleness() {
  if (!view) return failure ? [failure] : [];
  return isOld()
    ? [`This page is out of date: it shows the report of ${view.report.clock}. ${failure ?? "Waiting for the daemon."}`]
    : view.report.not_current.map(words => `Not current: ${words}.`);
}

function drawPage() {
  document.body.classList.toggle("old", isOld());
  byId("read-only").hidden = !hasLimitedAccess();
  draw(byId("stale"), staleness().map(text => el("p", { class: "alert warn" }, prose(text))));
  drawProgress();
  if (!view) return;
  const { report } = view;
  const alarm = isOld() ? "Out of date" : report.verdict.level !== "ok" && splitVerdict(report.verdict)[0];
  document.title = `${alarm || "High availability"} – ${report.host}`;
  draw(byId("origin"), `Seen from ${report.host} at ${report.clock} · Leasehold ${report.version}`);
  byId("summary").hidden = byId("details").hidden = false;
  drawVerdict(report, isOld());
  drawHosts(view, isOld());
  drawGuests(view);
  drawHistory(report);
  drawStorage(report);
}

/** Polls while the page is visible, and never begins a poll before the last one has ended. */
async function keepPolling() {
  const isSkipped = isHidden();
  try {
    if (!isSkipped) await pollReport();
  } finally {
    setTimeout(keepPolling, isSkipped ? 250 : POLL_MS);
  }
}

followTheme();
window.addEventListener("redraw", drawPage);
keepPolling();
// A report also grows old while the page is hidden, or while the daemon hangs.
setInterval(() => isOld() !== document.body.classList.contains("old") && drawPage(), 1000);
