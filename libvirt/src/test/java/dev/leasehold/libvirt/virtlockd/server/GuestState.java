// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

/** The states that libvirt writes into a status file (docs/spec/libvirt-lockd.md 7.4). */
enum GuestState {
  STARTING("paused", "starting up", "async='start' asyncStarted='1'"),
  RESTORED("paused", "migration", "async='start' asyncStarted='1'"),
  RUNNING("running", "booted", ""),
  SUSPENDED("paused", "user", ""),
  SAVING("running", "booted", "async='save' asyncStarted='5'"),
  SNAPSHOT_OF_PAUSED("paused", "snapshot", "async='snapshot' asyncStarted='2'"),
  REVERT_ENDS_QEMU("running", "booted", "async='snapshot' asyncStarted='3'"),
  REVERT_STARTS_QEMU("paused", "starting up", "async='snapshot' asyncStarted='3'"),
  SENDING("running", "booted", "async='migration out' phase='perform3' asyncStarted='4'"),
  SENDING_SUSPENDED("paused", "user", "async='migration out' phase='perform3' asyncStarted='4'"),
  SWITCHING_OVER("paused", "migration", "async='migration out' phase='perform3' asyncStarted='4'"),
  POST_COPY("paused", "post-copy", "async='migration out' phase='perform3_done' asyncStarted='4'"),
  POST_COPY_FAILED("paused", "post-copy failed", ""),
  SENDING_FAILED(
      "paused", "migration", "async='migration out' phase='confirm3_cancelled' asyncStarted='4'"),
  /** The source of a failed migration that was not resumed, or a guest that was restored paused. */
  LEFT_PAUSED("paused", "migration", ""),
  API_ERROR("paused", "api error", ""),
  RECEIVING("paused", "starting up", "async='migration in' phase='prepare' flags='0x203'"),
  RECEIVING_COPY("paused", "starting up", "async='migration in' phase='prepare' flags='0x243'"),
  RECEIVED("paused", "migration", "async='migration in' phase='finish3' flags='0x203'");

  private final String xml;

  GuestState(String state, String reason, String job) {
    this.xml =
        "<domstatus state='%s' reason='%s' pid='1'>".formatted(state, reason)
            + (job.isEmpty() ? "" : "<job type='none' " + job + "/>");
  }

  /** The beginning of a status file, up to the domain. */
  String xml() {
    return xml;
  }
}
