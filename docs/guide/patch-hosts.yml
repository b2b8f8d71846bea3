# Patches the Debian hosts of a cluster one after the other, without downtime for their guests:
#
#     ansible-playbook -i INVENTORY patch-hosts.yml
#
# The inventory must list the hosts in the group "kvm".
# The first failure ends the playbook, and its host may stay drained. Remove the cause, run
# "leasehold drain HOST --end --bring-back", and start again.
# On Fedora and RHEL, replace the commands of apt-get by those of dnf.

# Leasehold is upgraded under running guests. It comes first, because guests may be unable to migrate between two of its versions.
- name: Upgrade Leasehold
  hosts: kvm
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Fetch the lists of packages
      ansible.builtin.command: apt-get update --error-on=any

    - name: Upgrade the packages of Leasehold
      ansible.builtin.command: apt-get -y install --only-upgrade leasehold
      environment:
        DEBIAN_FRONTEND: noninteractive
      register: upgrade
      # The package is installed even if its daemon has not taken over.
      failed_when: upgrade.rc != 0 or (upgrade.stdout + upgrade.stderr) is search('RUNS ON|STILL WAITS|DOES NOT START')

    - name: Wait until the new daemon protects the guests
      ansible.builtin.command: leasehold status
      register: protection
      until: protection.rc == 0
      retries: 24
      delay: 5
      changed_when: false

- name: Patch each host in a drain
  hosts: kvm
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    report: "{{ (status.stdout | default('{}', true) | from_json).report | default({}, true) }}"
    problems: "{{ report.problems | default([]) | map(attribute='kind') | list }}"
  tasks:
    - name: Wait until any one host may fail
      ansible.builtin.command: leasehold status --json
      register: status
      until: >-
        status.rc == 0 and report.host.covered | default(false, true)
        and 'host_loss_not_covered' not in problems and 'host_without_ha' not in problems
      retries: 120
      delay: 5
      changed_when: false

    # This fails unless the host is empty. Add --cold to shut down the guests that cannot migrate.
    - name: Drain the host
      ansible.builtin.command: leasehold drain --yes

    - name: Upgrade all other packages
      ansible.builtin.command: apt-get -y -o Dpkg::Options::=--force-confold dist-upgrade
      environment:
        DEBIAN_FRONTEND: noninteractive

    - name: Reboot, and wait until Leasehold protects the host again
      ansible.builtin.reboot:
        test_command: leasehold status
        reboot_timeout: 1200

    - name: End the drain, and bring the guests back
      ansible.builtin.command: leasehold drain --end --bring-back
