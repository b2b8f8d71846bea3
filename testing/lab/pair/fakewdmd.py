#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""wdmd for a host of the lab (docs/spec/algorithms.md 6): its reset kills every process of that host.

usage: fakewdmd.py FIRE_SECONDS, among the processes of a host of the lab
"""
import os, select, signal, socket, struct, sys, time

SIZE, REGISTER, TEST_LIVE, STATUS, DUMP_DEBUG = 176, 1, 4, 5, 6
fire = int(sys.argv[1])
if not os.path.exists("/run/lab-wdmd.pid"):
    sys.exit("not in a host of the lab")
os.makedirs("/run/wdmd", exist_ok=True)
listener = socket.socket(socket.AF_UNIX)
listener.bind("/run/wdmd/wdmd.sock")
listener.listen()
clients, names, expiry = [], {}, {}  # a client that is gone leaves its test armed
while not any(0 < at <= time.monotonic() - fire + 1 for at in expiry.values()):
    for ready in select.select([listener] + clients, [], [], 0.2)[0]:
        if ready is listener:
            clients.append(listener.accept()[0])
            continue
        try:
            message = bytearray(ready.recv(SIZE, socket.MSG_WAITALL))
            (command,) = struct.unpack_from("I", message, 4)
            if command == TEST_LIVE:
                (expiry[ready],) = struct.unpack_from("Q", message, 40)
            elif command == REGISTER:
                (pid,) = struct.unpack("i", ready.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 4))
                names[ready] = b"%s pid %d" % (message[48:].rstrip(b"\0"), pid)
            elif command == DUMP_DEBUG:
                ready.sendall(b"".join(b"client 2 name %s fd %d expire %d\n" % (name, client.fileno(), expiry.get(client, 0)) for client, name in names.items()))
            elif command == STATUS:
                struct.pack_into("I", message, 20, fire)
                ready.sendall(message)
        except (OSError, struct.error):
            clients.remove(ready)
            ready.close()
print("reset", flush=True)
os.kill(-1, signal.SIGKILL)
