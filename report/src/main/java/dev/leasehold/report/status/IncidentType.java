// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

/** The types of {@link Incident}s, as JSON names them. */
public enum IncidentType {
  HOST_ABSENT,
  STORAGE_AWAY,
  GUEST_DOWN,
  DATA_IN_DANGER,
  COVER_LOST,
  FLAW
}
