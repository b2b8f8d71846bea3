#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A BMC for one host of a lab, which speaks IPMI 2.0 to a real fence agent. Needs Debian's python3-pyghmi.

    bmc.py ADDRESS IS_ON POWER_OFF

IS_ON and POWER_OFF are shell commands. The user is "leasehold", and the password is "secret".
Each order to power the host off is printed with its time.
"""
import subprocess
import sys
import time

from pyghmi.ipmi import bmc

address, is_on, power_off = sys.argv[1:]


class LabBmc(bmc.Bmc):
    def get_power_state(self):
        return "on" if subprocess.call(is_on, shell=True, stderr=subprocess.DEVNULL) == 0 else "off"

    def power_off(self):
        print(time.strftime("%T"), address, "off", flush=True)
        subprocess.call(power_off, shell=True, stdout=subprocess.DEVNULL)


LabBmc({"leasehold": "secret"}, address="::ffff:" + address).listen()
