// SPDX-License-Identifier: Apache-2.0
// Follows the choice of light or dark in Cockpit's session menu, or else that of the browser.

import { cockpit } from "./session.js";

const prefersDark = matchMedia("(prefers-color-scheme: dark)");

function apply(choice = cockpit && localStorage.getItem("shell:style")) {
  const isDark = choice === "dark" || (choice !== "light" && prefersDark.matches);
  document.documentElement.classList.toggle("dark", isDark);
}

export function followTheme() {
  document.documentElement.classList.toggle("cockpit", Boolean(cockpit));
  prefersDark.addEventListener("change", () => apply());
  window.addEventListener("storage", () => apply());
  window.addEventListener("cockpit-style", event => apply(event.detail.style));
  apply();
}
