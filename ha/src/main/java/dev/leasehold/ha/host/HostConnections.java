// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.ondisk.ShellWord;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Gatherers;
import java.util.stream.Stream;

/**
 * Tries the connection to another host's libvirt that a migration needs, and says how to mend it.
 * No attempt asks for a password or about a host key, and each has a deadline. Thread-safe.
 *
 * <p>The names of hosts must come from the user or from sealed records, because any other name on
 * the storage may be forged.
 */
public final class HostConnections {
  private static final int LIMIT_SECONDS = 30;

  private static final int MAX_PARALLEL = 8;

  /** How many of its own addresses a host tries, if its sshd does not answer at its name. */
  private static final int MAX_OWN_ADDRESSES = 3;

  private static final int TIMED_OUT = 124;

  /** The lines that let our user in, whatever the site's sshd demands of other users. */
  private static final List<String> SSHD_LINES =
      List.of(
          "Match User " + SshFiles.USER,
          "AllowUsers " + SshFiles.USER,
          "AllowGroups " + SshFiles.USER,
          "AuthorizedKeysFile .ssh/authorized_keys",
          "AuthenticationMethods publickey");

  private static final Pattern OVER_SSH =
      Pattern.compile(
          "qemu\\+(?:lib)?ssh2?://(?:(?<user>\\w[\\w.-]*)@)?(?<host>\\w[\\w.-]*)(?::(?<port>\\d+))?/.*");

  /** The words by which libvirt, QEMU and ssh say that a connection has failed. */
  private static final Pattern CONNECTION_FAULT =
      Pattern.compile(
          "(?i)(no|lost) connection|(unable|failed) to connect|connection (refused|reset|timed"
              + " out|closed)|(unable to|could not) resolve|address resolution|resolved to"
              + " localhost|no route to|is unreachable|broken pipe|(write to|read from)"
              + " socket|channel error|unused port|\\bTLS\\b|certificate");

  /** The result of an attempt, whose fault says why no guest can migrate to the host. */
  public record Attempt(String host, Optional<Problem> fault) {}

  /** The exit code of a program, and the lines of both its outputs. */
  private record Outcome(int code, List<String> lines) {}

  private final MaintenanceSettings settings;
  private final String here;
  private final SystemProgram programs;

  /** Prepares the attempts of this host, whose name is {@code here}. */
  public HostConnections(MaintenanceSettings settings, String here) {
    this(settings, here, SystemProgram.within(2 * LIMIT_SECONDS));
  }

  HostConnections(MaintenanceSettings settings, String here, SystemProgram programs) {
    this.settings = settings;
    this.here = here;
    this.programs = programs;
  }

  /** Whether the error of a migration blames a connection, and not the guest. */
  static boolean isBlamedBy(String error) {
    return CONNECTION_FAULT.matcher(error).find();
  }

  /** Tries the connections to some hosts in parallel. */
  public List<Attempt> attempt(List<String> hosts) {
    return hosts.stream()
        .distinct()
        .gather(Gatherers.mapConcurrent(MAX_PARALLEL, host -> new Attempt(host, fault(host))))
        .toList();
  }

  /**
   * Returns why no guest can migrate to this host, as far as a login to itself shows. It is empty
   * if the site has arranged the logins itself.
   */
  public Optional<Problem> ownFault() {
    if (!settings.usesOurSsh()) {
      return Optional.empty();
    }
    // The host's own name may stand for a loopback address, which sshd need not admit.
    return fault(here).filter(_ -> !admitsOwnAddress());
  }

  private boolean admitsOwnAddress() {
    Optional<Matcher> uri = sshUri(here);
    String addresses = String.join(" ", run("hostname", "-I").lines()).strip();
    return uri.isPresent()
        && Stream.of(addresses.split(" +", -1))
            .filter(it -> it.matches("[0-9a-f.:]+"))
            .limit(MAX_OWN_ADDRESSES)
            .anyMatch(address -> logsIn(uri.get(), address));
  }

  private boolean logsIn(Matcher uri, String address) {
    List<String> words =
        new ArrayList<>(List.of(SshKeys.PROGRAM, "-T", "-n", "-oHostName=" + address));
    Optional.ofNullable(uri.group("port")).ifPresent(port -> words.add("-p" + port));
    words.addAll(List.of("--", uri.group("host"), "true"));
    return run(words.toArray(String[]::new)).code() == 0;
  }

  /** Tries the connection to a host, and returns why no guest can migrate there. */
  public Optional<Problem> fault(String to) {
    String uri = settings.uriOf(to);
    // Without no_tty, ssh would try empty passwords, which can lock the account.
    String batch = sshUri(to).isEmpty() ? "" : (uri.contains("?") ? "&" : "?") + "no_tty=1";
    Outcome answer = run("virsh", "--quiet", "--connect", uri + batch, "hostname");
    if (answer.code() == 0) {
      return Optional.empty();
    }
    String error =
        answer.code() == TIMED_OUT || answer.lines().isEmpty()
            ? "no answer within " + LIMIT_SECONDS + " s"
            : answer
                .lines()
                .getLast()
                .replaceAll("^error: (Cannot recv data: )?|[.]?: Connection reset by peer$", "");
    String cause =
        to.equals(here)
            ? "host %s cannot log in to its own libvirt, so no guest can migrate to it: %s"
                .formatted(to, error)
            : "libvirt on host %s cannot be reached from %s, so no guest can migrate that way: %s"
                .formatted(to, here, error);
    return Optional.of(
        Topic.LIBVIRT
            .warning(
                ProblemKind.MIGRATION_FAILS, cause, remedy(to, String.join(" ", answer.lines())))
            .with(Problem.Field.HOST, to));
  }

  private String remedy(String to, String error) {
    String uri = settings.uriOf(to);
    if (error.contains(" resolve ")) {
      return "check the host's name; if it is right, "
          + addAddress(to, uri.replaceFirst(".*?://(?:[^@/]*@)?([^:/]*).*", "$1"));
    }
    Optional<Matcher> ssh = sshUri(to);
    if (ssh.isPresent()) {
      String host = ssh.get().group("host");
      String port = ssh.get().group("port");
      String login = (port == null ? "" : "-p " + port + " ") + userOf(ssh.get()) + "@" + host;
      if (error.contains("unix_listener: cannot bind")) {
        return "the daemon cannot write to /root, so set a ControlPath below /run in"
            + " /root/.ssh/config on "
            + here;
      }
      boolean isRefused =
          error.contains("Host key verification failed") || error.contains("Permission denied (");
      if (isRefused && settings.usesOurSsh()) {
        return remedyOfOurLogin(to, error);
      }
      if (error.contains("Connection refused")) {
        return "start sshd on %s; if it has another port, put that behind {host} in migrate_uri on each host, as in: %s"
            .formatted(to, settings.migrateUri().replaceFirst("(://[^:/]*)[^/]*", "$1:2222"));
      }
      if (error.contains("IDENTIFICATION HAS CHANGED")) {
        return "only if you know why the host key of %s has changed, run on %s: ssh-keygen -R %s; ssh %s true"
            .formatted(
                to, here, ShellWord.of(port == null ? host : "[" + host + "]:" + port), login);
      }
      if (isRefused) {
        return settings.migrateUri().equals(MaintenanceSettings.DEFAULT.migrateUri())
            ? "run on %s and on %s: leasehold setup --cluster DIRECTORY".formatted(here, to)
            : "give root on %s a key without a passphrase, until this asks nothing there: ssh %s true"
                .formatted(here, login);
      }
    }
    return "start %s on %s and open its port, or change migrate_uri, until this works for root on %s: virsh -c %s hostname"
        .formatted(ssh.isPresent() ? "libvirt and sshd" : "libvirt", to, here, ShellWord.of(uri));
  }

  private static String remedyOfOurLogin(String to, String error) {
    if (error.contains("IDENTIFICATION HAS CHANGED")) {
      return "the machine that answers has another host key than %s has published; check the address of that name, and the HostKey lines of its sshd"
          .formatted(to);
    }
    if (!error.contains(SshFiles.USER + "@")) {
      return "%s has published no ssh keys for migrations; run there: leasehold setup --cluster DIRECTORY"
          .formatted(to);
    }
    return ("both hosts need the same cluster key and the right time, and \"journalctl -g %s\" on"
            + " %s says why sshd refuses; if it restricts users or key files, run on %2$s:"
            + " printf '%%s\\n"
            + "' %s >/etc/ssh/sshd_config.d/leasehold.conf; systemctl reload sshd")
        .formatted(
            SshFiles.USER,
            to,
            SSHD_LINES.stream().map(ShellWord::of).collect(Collectors.joining(" ")));
  }

  private String addAddress(String to, String name) {
    return "run on %s, with the address of %s: echo ADDRESS %s >>/etc/hosts"
        .formatted(here, to, ShellWord.of(name));
  }

  private Optional<Matcher> sshUri(String host) {
    return Optional.of(OVER_SSH.matcher(settings.uriOf(host))).filter(Matcher::matches);
  }

  private static String userOf(Matcher uri) {
    return Optional.ofNullable(uri.group("user")).orElse("root");
  }

  /** Runs a program in a session that has no terminal. */
  private Outcome run(String... command) {
    String script = "LC_ALL=C setsid -w timeout -k 1 $0 \"$@\" 2>&1; printf '\\n%s\\n' $?";
    List<String> all = new ArrayList<>(List.of("sh", "-c", script, "" + LIMIT_SECONDS));
    all.addAll(List.of(command));
    List<String> lines =
        programs.run(all.toArray(String[]::new)).orElse(List.of()).stream()
            .filter(line -> !line.isBlank())
            .toList();
    return lines.isEmpty() || !lines.getLast().matches("\\d{1,3}")
        ? new Outcome(TIMED_OUT, List.of())
        : new Outcome(Integer.parseInt(lines.getLast()), lines.subList(0, lines.size() - 1));
  }
}
