// SPDX-License-Identifier: Apache-2.0
// Stands in for Cockpit with administrative access. It notes the command of each action, and runs none.

window.commands = [];

// A document grows old only when a test advances this clock.
window.now = Date.now();
Date.now = () => window.now;

window.cockpit = {
  transport: { control: (_, options) => (window.inMenu = options.page_status) },
  dbus: () => ({ proxy: () => Object.assign(new EventTarget(), { Current: "sudo" }) }),

  // A command succeeds at once, unless the page follows its output. The test then ends window.followed.
  // While a test has set window.refusal, a command fails with that message instead.
  spawn(argv, { pty }) {
    if (argv[1] !== "events") window.commands.push(argv.join("|"));
    const { promise, resolve, reject } = Promise.withResolvers();
    const process = { typed: "", resolve, reject };
    queueMicrotask(() => process.print || (window.refusal ? reject(new Error(window.refusal)) : resolve("")));
    return Object.assign(promise, {
      close() {},
      stream: print => (window.followed = Object.assign(process, { print })),
      input: text => (process.typed += pty ? text : ""),
    });
  },

  channel() {
    const listeners = {};
    return {
      addEventListener: (name, listener) => (listeners[name] = listener),
      close() {},
      async send(request) {
        window.lastRequest = new TextDecoder().decode(request).trim();
        listeners.message(null, await (await fetch("status.json")).arrayBuffer());
        listeners.close(null, {});
      },
    };
  },
};
