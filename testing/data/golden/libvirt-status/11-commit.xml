<!--
WARNING: THIS IS AN AUTO-GENERATED FILE. CHANGES TO IT ARE LIKELY TO BE
OVERWRITTEN AND LOST. Changes to this xml configuration should be made using:
  virsh edit g
or other application using the libvirt API.
-->

<domstatus state='running' reason='from snapshot' pid='297'>
  <taint flag='high-privileges'/>
  <monitor path='/var/lib/libvirt/qemu/domain-9-g/monitor.sock' type='unix'/>
  <vcpus>
    <vcpu id='0' pid='304'/>
  </vcpus>
  <qemuCaps>
  </qemuCaps>
  <libDir path='/var/lib/libvirt/qemu/domain-9-g'/>
  <channelTargetDir path='/run/libvirt/qemu/channel/9-g'/>
  <memoryBackingDir path='/var/lib/libvirt/qemu/ram/9-g'/>
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
  </cpu>
  <nodename index='10'/>
  <fdset index='0'/>
  <blockjobs active='yes'>
    <blockjob name='commit-vdb-libvirt-6-format' type='commit' state='running' jobflags='0x0'>
      <disk dst='vdb'/>
      <base node='libvirt-1-storage'/>
      <top node='libvirt-6-storage'/>
      <topparent node='libvirt-8-storage'/>
    </blockjob>
  </blockjobs>
  <agentTimeout>-2</agentTimeout>
  <domain type='qemu' id='9'>
    <name>g</name>
    <uuid>00000000-0000-4000-8000-000000000001</uuid>
    <memory unit='KiB'>65536</memory>
    <currentMemory unit='KiB'>65536</currentMemory>
    <vcpu placement='static'>1</vcpu>
    <resource>
      <partition>/machine</partition>
    </resource>
    <os>
      <type arch='x86_64' machine='pc-i440fx-10.0'>hvm</type>
      <boot dev='hd'/>
    </os>
    <features>
      <acpi/>
    </features>
    <cpu mode='custom' match='exact' check='full'>
      <model fallback='forbid'>qemu64</model>
      <feature policy='require' name='hypervisor'/>
      <feature policy='require' name='lahf_lm'/>
    </cpu>
    <clock offset='utc'/>
    <on_poweroff>destroy</on_poweroff>
    <on_reboot>restart</on_reboot>
    <on_crash>destroy</on_crash>
    <devices>
      <emulator>/var/lib/libvirt/qemu-lab</emulator>
      <disk type='file' device='disk'>
        <driver name='qemu' type='qcow2' cache='none'/>
        <source file='/var/lib/libvirt/images/d.x4' index='9'>
          <privateData>
            <nodenames>
              <nodename type='storage' name='libvirt-9-storage'/>
              <nodename type='format' name='libvirt-9-format'/>
            </nodenames>
          </privateData>
        </source>
        <backingStore type='file' index='7'>
          <format type='qcow2'/>
          <source file='/var/lib/libvirt/images/d.x3'>
            <privateData>
              <nodenames>
                <nodename type='storage' name='libvirt-7-storage'/>
                <nodename type='format' name='libvirt-7-format'/>
              </nodenames>
            </privateData>
          </source>
          <backingStore type='file' index='5'>
            <format type='qcow2'/>
            <source file='/var/lib/libvirt/images/d.x2'>
              <privateData>
                <nodenames>
                  <nodename type='storage' name='libvirt-5-storage'/>
                  <nodename type='format' name='libvirt-5-format'/>
                </nodenames>
              </privateData>
            </source>
            <backingStore type='file' index='3'>
              <format type='qcow2'/>
              <source file='/var/lib/libvirt/images/d.1798294047'>
                <privateData>
                  <nodenames>
                    <nodename type='storage' name='libvirt-3-storage'/>
                    <nodename type='format' name='libvirt-3-format'/>
                  </nodenames>
                </privateData>
              </source>
              <backingStore type='file' index='2'>
                <format type='qcow2'/>
                <source file='/var/lib/libvirt/images/d.qcow2'>
                  <privateData>
                    <nodenames>
                      <nodename type='storage' name='libvirt-2-storage'/>
                      <nodename type='format' name='libvirt-2-format'/>
                    </nodenames>
                  </privateData>
                </source>
                <backingStore/>
              </backingStore>
            </backingStore>
          </backingStore>
        </backingStore>
        <target dev='vda' bus='virtio'/>
        <alias name='virtio-disk0'/>
        <address type='pci' domain='0x0000' bus='0x00' slot='0x03' function='0x0'/>
        <privateData>
          <qom name='/machine/peripheral/virtio-disk0/virtio-backend'/>
        </privateData>
      </disk>
      <disk type='file' device='disk'>
        <driver name='qemu' type='qcow2' cache='none'/>
        <source file='/var/lib/libvirt/images/e.x4' index='10'>
          <privateData>
            <nodenames>
              <nodename type='storage' name='libvirt-10-storage'/>
              <nodename type='format' name='libvirt-10-format'/>
            </nodenames>
          </privateData>
        </source>
        <backingStore type='file' index='8'>
          <format type='qcow2'/>
          <source file='/var/lib/libvirt/images/e.x3'>
            <privateData>
              <nodenames>
                <nodename type='storage' name='libvirt-8-storage'/>
                <nodename type='format' name='libvirt-8-format'/>
              </nodenames>
            </privateData>
          </source>
          <backingStore type='file' index='6'>
            <format type='qcow2'/>
            <source file='/var/lib/libvirt/images/e.x2'>
              <privateData>
                <nodenames>
                  <nodename type='storage' name='libvirt-6-storage'/>
                  <nodename type='format' name='libvirt-6-format'/>
                </nodenames>
              </privateData>
            </source>
            <backingStore type='file' index='4'>
              <format type='qcow2'/>
              <source file='/var/lib/libvirt/images/e.1798294047'>
                <privateData>
                  <nodenames>
                    <nodename type='storage' name='libvirt-4-storage'/>
                    <nodename type='format' name='libvirt-4-format'/>
                  </nodenames>
                </privateData>
              </source>
              <backingStore type='file' index='1'>
                <format type='qcow2'/>
                <source file='/var/lib/libvirt/images/e.qcow2'>
                  <privateData>
                    <nodenames>
                      <nodename type='storage' name='libvirt-1-storage'/>
                      <nodename type='format' name='libvirt-1-format'/>
                    </nodenames>
                  </privateData>
                </source>
                <backingStore/>
              </backingStore>
            </backingStore>
          </backingStore>
        </backingStore>
        <target dev='vdb' bus='virtio'/>
        <alias name='virtio-disk1'/>
        <address type='pci' domain='0x0000' bus='0x00' slot='0x04' function='0x0'/>
        <privateData>
          <qom name='/machine/peripheral/virtio-disk1/virtio-backend'/>
        </privateData>
      </disk>
      <controller type='scsi' index='0' model='virtio-scsi'>
        <alias name='scsi0'/>
        <address type='pci' domain='0x0000' bus='0x00' slot='0x02' function='0x0'/>
      </controller>
      <controller type='usb' index='0' model='none'>
        <alias name='usb'/>
      </controller>
      <controller type='pci' index='0' model='pci-root'>
        <alias name='pci.0'/>
      </controller>
      <input type='mouse' bus='ps2'>
        <alias name='input0'/>
      </input>
      <input type='keyboard' bus='ps2'>
        <alias name='input1'/>
      </input>
      <audio id='1' type='none'/>
      <memballoon model='none'/>
    </devices>
    <seclabel type='dynamic' model='dac' relabel='yes'>
      <label>+0:+0</label>
      <imagelabel>+0:+0</imagelabel>
    </seclabel>
  </domain>
</domstatus>
