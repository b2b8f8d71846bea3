<!--
WARNING: THIS IS AN AUTO-GENERATED FILE. CHANGES TO IT ARE LIKELY TO BE
OVERWRITTEN AND LOST. Changes to this xml configuration should be made using:
  virsh edit g
or other application using the libvirt API.
-->

<domstatus state='paused' reason='starting up' pid='374'>
  <taint flag='high-privileges'/>
  <monitor path='/var/lib/libvirt/qemu/domain-10-g/monitor.sock' type='unix'/>
  <vcpus>
    <vcpu id='0' pid='380'/>
  </vcpus>
  <qemuCaps>
  </qemuCaps>
  <job type='none' async='start' flags='0x0' asyncStarted='1798294051621'/>
  <devices>
    <device alias='scsi0'/>
    <device alias='virtio-disk0'/>
  </devices>
  <libDir path='/var/lib/libvirt/qemu/domain-10-g'/>
  <channelTargetDir path='/run/libvirt/qemu/channel/10-g'/>
  <memoryBackingDir path='/var/lib/libvirt/qemu/ram/10-g'/>
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
  </cpu>
  <nodename index='2'/>
  <fdset index='0'/>
  <blockjobs active='no'/>
  <agentTimeout>-2</agentTimeout>
  <domain type='qemu' id='10'>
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
        <source file='/var/lib/libvirt/images/f.qcow2.TRANSIENT-g' index='2'>
          <privateData>
            <nodenames>
              <nodename type='storage' name='libvirt-2-storage'/>
              <nodename type='format' name='libvirt-2-format'/>
            </nodenames>
          </privateData>
        </source>
        <backingStore type='file' index='1'>
          <format type='qcow2'/>
          <source file='/var/lib/libvirt/images/f.qcow2'>
            <privateData>
              <nodenames>
                <nodename type='storage' name='libvirt-1-storage'/>
                <nodename type='format' name='libvirt-1-format'/>
              </nodenames>
            </privateData>
          </source>
          <backingStore/>
        </backingStore>
        <target dev='vda' bus='virtio'/>
        <transient/>
        <alias name='virtio-disk0'/>
        <address type='pci' domain='0x0000' bus='0x00' slot='0x03' function='0x0'/>
        <privateData>
          <qom name='/machine/peripheral/virtio-disk0/virtio-backend'/>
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
