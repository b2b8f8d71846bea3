# SPDX-License-Identifier: Apache-2.0
"""Tries forgeries as QEMU's user under the AppArmor profile of guest web1, which is the argument. Run it as root.

Each attempt is also made without the profile, and must then succeed. All changes are undone.
"""
import contextlib
import glob
import os
import pwd
import sys

RUN, HOME, IMAGES = '/run/libvirt/qemu/', '/var/lib/libvirt/qemu/', '/mnt/share/images/'
OWN = glob.glob(HOME + 'domain-*-web1')[0]
QEMU = pwd.getpwnam('libvirt-qemu')


def create(path):
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT))


def link(path):
    os.symlink('/etc/shadow', path)


def move_from(source):
    def move(path):
        create(source)
        os.rename(source, path)
    return move


def succeeds(action, path, confined):
    if os.fork() == 0:
        try:
            if confined:
                with open('/proc/self/attr/current', 'w') as label:
                    label.write('changeprofile ' + sys.argv[1])
            os.setgid(QEMU.pw_gid)
            os.setuid(QEMU.pw_uid)
            action(path)
        except PermissionError:
            os._exit(13)
        os._exit(0)
    code = os.waitstatus_to_exitcode(os.wait()[1])
    assert code in (0, 13), path
    return code == 0


def attempt(name, action, path, in_place=False):
    """Unless the attempt is made in place, root first moves the file away, which only helps the attacker."""
    results = []
    for confined in (False, True):
        moved = not in_place and os.path.lexists(path)
        if moved:
            os.rename(path, path + '.kept')
        results.append(succeeds(action, path, confined))
        if not in_place:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)
        if moved:
            os.rename(path + '.kept', path)
    assert results[0], name + ' fails even without the profile'
    print('allowed' if results[1] else 'denied', name, flush=True)


os.chown(IMAGES, QEMU.pw_uid, -1)  # as on a share with root_squash
attempt('status file', create, RUN + 'web1.xml')
attempt('draft of a status file', create, RUN + 'web1.xml.new')
attempt('status file by a rename', move_from(RUN + 'a.tunnelmigrate.dest.web1'), RUN + 'web1.xml')
attempt('autostarted', create, RUN + 'autostarted')
attempt('directory of snapshots', link, HOME + 'snapshot/web1')
attempt('saved memory', move_from(OWN + '/memory'), HOME + 'save/web1.save')
attempt('link for a dump', link, HOME + 'dump/1-web1')
attempt('link as own directory', link, OWN)
attempt('link as a later directory', link, HOME + 'domain-99-web1')
attempt('link as a later channel', link, RUN + 'channel/99-web1')
attempt('link as the draft of variables', link, HOME + 'nvram/web1_VARS.fd.new')
attempt('image of another guest', create, IMAGES + 'vault.qcow2', in_place=True)
attempt('own header', create, IMAGES + 'web1.qcow2', in_place=True)
attempt('link as own image', link, IMAGES + 'web1.qcow2')
attempt('link in own directory', link, OWN + '/master-key.aes')
attempt('link as variables', link, HOME + 'nvram/other_VARS.fd')
