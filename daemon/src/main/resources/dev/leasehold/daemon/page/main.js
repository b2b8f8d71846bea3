// SPDX-License-Identifier: Apache-2.0
// The page "High availability", for Cockpit and for the daemon's listener. It polls the daemon's
// document (docs/reference/report.md), and has one module draw each section. It decides nothing:
// see actions.js.

import { byId, draw, el } from "./dom.js";
import { drawGuests } from "./guests.js";
import { drawHistory, refreshHistory } from "./history.js";
import { drawHosts } from "./hosts.js";
import { drawProgress } from "./progress.js";
import { guestRows, hostRows } from "./rows.js";
import { NO_ANSWER, cockpit, hasLimitedAccess, isAdmin, isHidden, readStatus, showInMenu } from "./session.js";
import { drawStorage } from "./storage.js";
import { followTheme } from "./theme.js";
import { drawVerdict, splitVerdict } from "./verdict.js";
import { clock, prose } from "./widgets.js";

const POLL_MS = 2000;
const OLD_AFTER_MS = 15_000;

/** Cockpit loads the page at the login, and keeps it hidden, so that its menu shows our alarm. */
const HIDDEN_POLL_MS = cockpit ? 60_000 : Infinity;

/** The last document with its rows, and when it first arrived: the host's clock may differ from ours. */
let view;

/** Why the last attempt has brought no document. */
let failure;

const isOld = () => Boolean(view) && (Boolean(failure) || Date.now() - view.arrivedAt > OLD_AFTER_MS);

async function poll() {
  try {
    const status = await readStatus();
    const guests = guestRows(status);
    const arrivedAt = status.time === view?.status.time ? view.arrivedAt : Date.now();
    view = { status, guests, hosts: hostRows(status, guests), arrivedAt };
    failure = undefined;
    showInMenu(status.verdict);
    if (!isHidden()) refreshHistory(status);
  } catch (error) {
    failure = error.message;
    showInMenu({ level: failure === NO_ANSWER ? "unknown" : "ok", words: failure });
  }
  drawPage();
}

function staleness() {
  if (!view) return failure;
  const { status } = view;
  return isOld()
    ? `This page is out of date: it shows the state of ${clock(status.time, status)}. ${failure ?? "Waiting for the daemon."}`
    : status.not_current && `Not current: ${status.not_current}.`;
}

function drawPage() {
  document.body.classList.toggle("old", isOld());
  byId("read-only").hidden = !hasLimitedAccess();
  const stale = staleness();
  draw(byId("stale"), stale && el("p", { class: "alert warn" }, prose(stale)));
  drawProgress();
  if (!view) return;
  const { status } = view;
  document.body.classList.toggle("not-current", Boolean(status.not_current));
  const host = status.report.host.name;
  const alarm = isOld() ? "Out of date" : status.verdict.level !== "ok" && splitVerdict(status.verdict)[0];
  document.title = `${alarm || "High availability"} – ${host}`;
  draw(byId("origin"), `Seen from ${host} at ${clock(status.time, status)}`);
  byId("summary").hidden = byId("details").hidden = false;
  drawVerdict(view, isOld());
  drawHosts(view, isOld());
  drawGuests(view);
  drawHistory(status);
  drawStorage(view);
}

/** Never begins a poll before the last one has ended. A change of the user's rights makes a poll due. */
async function keepPolling() {
  let polledAt = -Infinity;
  let wasAdmin;
  for (;;) {
    if (performance.now() - polledAt >= (isHidden() ? HIDDEN_POLL_MS : POLL_MS) || wasAdmin !== isAdmin()) {
      wasAdmin = isAdmin();
      await poll().catch(reportError);
      polledAt = performance.now();
    }
    await new Promise(resolve => setTimeout(resolve, 250));
  }
}

followTheme();
window.addEventListener("redraw", drawPage);
keepPolling();
// A document also grows old while the page is hidden, or while the daemon hangs.
setInterval(() => isOld() !== document.body.classList.contains("old") && drawPage(), 1000);
