// SPDX-License-Identifier: Apache-2.0
// Stands in for Cockpit with administrative access. It notes each command, and runs none.

window.commands = [];

// A report grows old only when a test advances this clock.
window.now = Date.now();
Date.now = () => window.now;

window.cockpit = {
  dbus: () => ({ proxy: () => Object.assign(new EventTarget(), { Current: "sudo" }) }),

  spawn(argv) {
    window.commands.push(argv.join("|"));
    return Object.assign(Promise.resolve(""), { close() {} });
  },

  channel() {
    const listeners = {};
    return {
      addEventListener: (name, listener) => (listeners[name] = listener),
      close() {},
      async send() {
        listeners.message(null, await (await fetch("status.json")).arrayBuffer());
        listeners.close(null, {});
      },
    };
  },
};
