#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Judges the messages of a run of month.sh by what the guests have written. site.sh describes the records.

usage: judge.py RECORDS IO_TIMEOUT
"""
import re, sys, time
from collections import namedtuple
from pathlib import Path

# --- What is expected. The wording of messages is only here.

HOST = r"kvm\d"
GUEST = r"(?:web|db|shop|wiki|door)"
HOSTS, GUESTS = (rf"{name}(?:(?:, | and |, and ){name})*" for name in (HOST, GUEST))
TIME = r"(?:[\d-]+ )?(?P<time>\d\d:\d\d:\d\d)"
CLAUSES = {
    "unresponsive": rf"(?P<host>{HOST}) is unresponsive",
    "down": rf"(?P<host>{HOST}) is down",
    "back": rf"(?P<host>{HOST}) is back",
    "heartbeat": rf"last heartbeat was seen at {TIME}",
    "will_restart": rf"guests? (?P<guests>{GUESTS}) will restart on (?P<hosts>{HOSTS}) at {TIME}",
    "will_not_restart": rf"guests? (?P<guests>{GUESTS}) will not restart automatically",
    "failed_over": rf"guest (?P<guest>{GUEST}) was restarted on (?P<host>{HOST}) after about (?P<seconds>\d+) s without a heartbeat, at {TIME}",
    "crashed": rf"guest (?P<guest>{GUEST}) was restarted on (?P<host>{HOST}) after its QEMU had crashed or was killed, at {TIME}",
    "guest_down": rf"guest (?P<guest>{GUEST})\b[^;]* is DOWN",
    "will_stop": rf"stopped (?:in (?P<number>\d+) (?P<unit>s|min)\b|(?:as early as|at) {TIME})",
    "continued": rf"guests? (?P<guests>{GUESTS}) continued without a restart",
    "since": rf"(?:since|fault at|failure at) {TIME}",
}
# These words state something about a guest. They may stand only in a clause above, because only those are checked.
CLAIMS = r"was restarted|were restarted|will restart|without a restart|is DOWN"
# A host that has lost the storage may name the hosts that it waits with.
PROMISES = rf"{HOSTS} promises?"

WITH_HA = {"web", "db", "shop"}
# For each fault: the guests that must boot anew, and the least and the most messages.
# Each message that is required has its ABOUT, a pattern for its level, and the clauses that it must have. * is the fault's subject.
Fault = namedtuple("Fault", "booted least most required")
ALARM = "warning|error"
FAILOVER = [
    ("host *", ALARM, "unresponsive will_restart heartbeat"),
    ("host *", ALARM, "down heartbeat failed_over"),
    ("host *", "ok", "back failed_over"),
]
FAULTS = {
    "power-cut": Fault({"web", "db"}, 3, 3, FAILOVER),
    "crash": Fault({"shop"}, 1, 1, [("guest *", "ok", "crashed")]),
    "storage-cable": Fault({"web"}, 4, 4, FAILOVER + [("storage", "error", "")]),
    "nas-reboot": Fault(set(), 4, 4, [("storage", "error", ""), ("storage", "ok", "")]),
    # The host is unresponsive, perhaps down, and back. wiki may then be DOWN, until it is started.
    "no-ha": Fault({"wiki", "door"}, 2, 5, [("host *", ALARM, "unresponsive will_not_restart heartbeat"), ("host *", "ok", "back")]),
}

START = 8  # the seconds by which the time of a start may differ from the guest's first write
PAUSE = 3  # the seconds between two writes of a guest, at most
OUTAGE_TOLERANCE = 15 * 60

# --- The records

Message = namedtuple("Message", "time host level about text")
Write = namedtuple("Write", "time host guest boots count errors")
Outage = namedtuple("Outage", "last first")  # a guest's last write before a boot, and its first one after that boot


def rows(path, separator=None, limit=-1):
    return [line.split(separator, limit) for line in path.read_text().splitlines()]


def clock(seconds):
    return time.strftime("%H:%M:%S", time.gmtime(seconds))


def names(pattern, text):
    return set(re.findall(rf"\b{pattern}\b", text))


def clauses(message):
    return [(kind, match) for kind, pattern in CLAUSES.items() for match in re.finditer(pattern, message.text)]


def stated_time(message, match):
    """Returns the moment with the clause's time of day that is nearest to the message. The hosts have UTC."""
    hours, minutes, seconds = map(int, match["time"].split(":"))
    return message.time + (hours * 3600 + minutes * 60 + seconds - message.time + 43200) % 86400 - 43200


class Incident:
    """What has really happened in one fault. Its methods yield objections."""

    def __init__(self, name, subject, begin, repair, end, writes, renewal):
        self.name, self.subject, self.begin, self.repair, self.renewal = name, subject, begin, repair, renewal
        self.fault = FAULTS[name]
        self.writes, self.outages, self.host_before, last = writes, {}, {}, {}
        for write in (write for write in writes if write.time < end):
            if write.time < begin:
                self.host_before[write.guest] = write.host
            elif write.boots != last[write.guest].boots:
                self.outages.setdefault(write.guest, Outage(last[write.guest], write))
            last[write.guest] = write
        self.struck = set(subject.split())  # The subject of nas-reboot is the list of all hosts.
        self.lost = set(self.outages)
        self.lost_with_ha = self.lost & WITH_HA

    def describe(self):
        for guest, (last, first) in sorted(self.outages.items()):
            yield f"{guest} wrote last on {last.host} at {clock(last.time)}, and again on {first.host} at {clock(first.time)}"

    def judge(self, messages):
        if self.lost != self.fault.booted:
            yield f"the guests {sorted(self.lost)} have booted anew, instead of {sorted(self.fault.booted)}"
            return
        if not self.fault.least <= len(messages) <= self.fault.most:
            yield f"there are {len(messages)} messages, instead of {self.fault.least} to {self.fault.most}"
        for about, level, kinds in self.fault.required:
            about = about.replace("*", self.subject)
            if not any(m.about == about and re.fullmatch(level, m.level) and set(kinds.split()) <= dict(clauses(m)).keys() for m in messages):
                yield f"no message about {about} has the level {level} and the clauses [{kinds}]"
        cut_off = self.struck if self.name in ("storage-cable", "nas-reboot") else set()
        senders = sorted(m.host for m in messages if m.about == "storage" and m.level != "ok")
        if senders != sorted(cut_off):
            yield f"{senders} have told of the storage, but {sorted(cut_off)} were cut off"
        yield from self.judge_ends(messages)
        for number, message in enumerate(messages, 1):
            for objection in (*self.judge_names(message), *self.judge_clauses(message)):
                yield f"message {number} {objection}"

    def judge_ends(self, messages):
        unended = set()
        for message in messages:
            if message.level != "ok":
                unended.add(message.about)
                continue
            unended -= {message.about, "storage"} if message.about == f"host {self.subject}" else {message.about}
            if message.time < self.repair and self.name != "crash":
                yield f"{message.about} is called ok before the repair at {clock(self.repair)}"
        for about in sorted(unended):
            yield f"the incident {about} has not ended"

    def judge_names(self, message):
        abouts = {about.replace("*", self.subject) for about, _, _ in self.fault.required}
        if message.about not in abouts | {f"guest {guest}" for guest in self.lost - WITH_HA}:
            yield f"is about {message.about}"
        guests, hosts = self.lost, {write.host for outage in self.outages.values() for write in outage}
        text = message.text
        if self.name == "nas-reboot":
            guests, hosts = set(self.host_before) - {"door"}, self.struck
        elif message.about == "storage":
            text = re.sub(PROMISES, "", text)
        for name in sorted(names(GUEST, text) - guests | names(HOST, text) - hosts):
            yield f"names {name}, which was not affected"

    def judge_clauses(self, message):
        found = clauses(message)
        for claim in re.finditer(CLAIMS, message.text):
            if not any(match.start() <= claim.start() < match.end() for _, match in found):
                yield f'says "{claim[0]}" in a form that is not known'
        for kind, match in found:
            for truth in getattr(self, kind)(message, match):
                yield f'says "{match[0]}", but {truth}'

        def guests_in(kind):
            return {guest for other, match in found if other == kind for guest in names(GUEST, match[0])}

        kinds = {kind for kind, _ in found}
        complete = {}
        if "unresponsive" in kinds:
            complete = {"will_restart": self.lost_with_ha, "will_not_restart": self.lost - WITH_HA}
            named = {host for kind, match in found if kind == "will_restart" for host in names(HOST, match["hosts"])}
            used = {self.outages[guest].first.host for guest in self.lost_with_ha}
            if named != used:
                yield f"announces restarts on {sorted(named)}, but they were on {sorted(used)}"
        if kinds & {"down", "back"}:
            complete = {"failed_over": self.lost_with_ha}
        for kind, guests in complete.items():
            for guest in sorted(guests - guests_in(kind)):
                yield f"lacks the clause {kind} for {guest}"

    # One method for each clause yields what contradicts it.

    def unresponsive(self, message, match):
        if match["host"] != self.subject:
            yield "that host has not failed"
        elif any(w.host == self.subject and self.repair < w.time < message.time for w in self.writes):
            yield "its guests were writing again"

    down = unresponsive

    def back(self, message, match):
        if match["host"] != self.subject or message.time < self.repair:
            yield "that host has not come back"

    def heartbeat(self, message, match):
        # The last renewal is up to one interval before the fault, and another host reads it up to one interval later.
        last = max((outage.last.time for outage in self.outages.values()), default=self.begin)
        if not -self.renewal - 2 <= stated_time(message, match) - last <= self.renewal + PAUSE:
            yield f"the guests wrote until {clock(last)}"

    since = heartbeat

    def continued(self, message, match):
        for guest in sorted(names(GUEST, match["guests"]) & self.lost):
            yield f"{guest} has booted anew"

    def will_restart(self, message, match):
        # The host polls before it starts a guest, and starts one after the other.
        for guest in names(GUEST, match["guests"]) & self.lost:
            first = self.outages[guest].first
            # Another host than the sender may have read the last heartbeat up to one interval sooner.
            early = 2 if first.host == message.host else 2 + self.renewal
            if guest not in WITH_HA:
                yield f"{guest} has no HA"
            elif not -early <= first.time - stated_time(message, match) <= self.renewal + START:
                yield f"{guest} began to write at {clock(first.time)}"

    def will_not_restart(self, message, match):
        for guest in names(GUEST, match["guests"]) & self.lost:
            if self.outages[guest].first.time < self.repair:
                yield f"{guest} wrote again while its host was off"

    def restarted(self, message, match):
        if match["guest"] not in self.lost:
            yield "that guest has not booted"
            return
        first = self.outages[match["guest"]].first
        if first.host != match["host"] or abs(first.time - stated_time(message, match)) > START:
            yield f"it began to write on {first.host} at {clock(first.time)}"

    def failed_over(self, message, match):
        yield from self.restarted(message, match)
        if self.name == "crash":
            yield "no host has failed"
        elif match["guest"] in self.lost:
            last, first = self.outages[match["guest"]]
            if abs(first.time - last.time - int(match["seconds"])) > self.renewal + START:
                yield f"it did not write for {first.time - last.time:.0f} s"

    def crashed(self, message, match):
        yield from self.restarted(message, match)
        if self.name != "crash":
            yield "no QEMU has crashed"

    def guest_down(self, message, match):
        outage = self.outages.get(match["guest"])
        if not outage or message.time > outage.first.time + PAUSE:
            yield "that guest was writing"

    def will_stop(self, message, match):
        stop = stated_time(message, match) if match["time"] else message.time + int(match["number"]) * {"s": 1, "min": 60}[match["unit"]]
        if self.name == "nas-reboot" and stop < self.begin + OUTAGE_TOLERANCE - 90:
            yield f"the guests had until {clock(self.begin + OUTAGE_TOLERANCE)}"


def damaged(writes):
    """Yields the guests that have seen an I/O error, or whose counter has fallen, as with two writers."""
    last = {}
    for write in writes:
        if write.errors or write.guest in last and write.count < last[write.guest].count:
            yield write.guest
        last[write.guest] = write


def main(records, io_timeout):
    messages = sorted(Message(float(at), *rest) for at, *rest in rows(records / "messages", "|", 4))
    writes = sorted(
        Write(float(at), path.suffix[1:], Path(image).stem, *map(int, counters))
        for path in records.glob("writes.*")
        for at, image, *counters in rows(path)
        if image.endswith(".qcow2")
    )
    # A phase lasts until the next one begins. A fault has the messages from its moment until the next fault.
    phases = []
    for at, name, step, *subject in rows(records / "diary"):
        if step == "begin" and name not in FAULTS or step == "fault":
            phases.append({"name": name, "begin": float(at), "subject": " ".join(subject)})
        elif step == "repair":
            phases[-1]["repair"] = float(at)

    objections = [f"{guest} has seen an I/O error, or a late write" for guest in sorted(set(damaged(writes)))]
    for phase, end in zip(phases, [phase["begin"] for phase in phases[1:]] + [float("inf")]):
        sent = [message for message in messages if phase["begin"] <= message.time < end]
        print(f"\n{phase['name']} {phase['subject']}".rstrip(), f"at {clock(phase['begin'])}: {len(sent)} messages")
        for number, message in enumerate(sent, 1):
            print(f"  {number}. {clock(message.time)} {message.host} {message.level} [{message.about}] {message.text}")
        if phase["name"] not in FAULTS:
            found = ["an ordinary month must be silent"] if sent else []
        elif "repair" not in phase:
            found = ["the fault was not played to its end"]
        else:
            incident = Incident(**phase, end=end, writes=writes, renewal=2 * io_timeout)
            print("".join(f"  {line}\n" for line in incident.describe()), end="")
            found = list(incident.judge(sent))
        objections += [f"{phase['name']}: {objection}" for objection in found]
    print("", *(f"WRONG {objection}" for objection in objections), "FAILS" if objections else "HOLDS", sep="\n")
    return 1 if objections else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), int(sys.argv[2])))
