// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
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
 * Tries the two connections that a migration needs, and says how to mend them: the connection to
 * the destination's libvirt, and the one that carries the guest's memory. No attempt asks for a
 * password or about a host key, and each has a deadline. Thread-safe.
 *
 * <p>The names of hosts must come from the user or from sealed records, because any other name on
 * the storage may be forged.
 */
public final class HostConnections {
  /** The exit code by which ssh says that it had no connection, or has lost it. */
  private static final int SSH_FAILED = 255;

  private static final int LIMIT_SECONDS = 30;

  /**
   * How many hosts are tried at once. Each of them logs in to this host, and sshd drops logins when
   * ten are under way.
   */
  private static final int MAX_PARALLEL = 8;

  private static final String CAUSE = "cause: ";
  private static final String REMEDY = "remedy: ";

  private static final int TIMED_OUT = 124;
  private static final int NO_ADDRESS = 10;
  private static final int PORTS_CLOSED = 11;

  /**
   * Tries libvirt's migration ports on the host {@code $0}. Nothing listens there between
   * migrations, so a refusal shows that no firewall drops the packets. The last port is tried
   * first, because an arriving guest may be listening on the first one.
   */
  private static final String TRY_PORTS =
      """
      all=$(getent ahosts "$0" | grep STREAM | cut -d ' ' -f 1 | grep -Ev '^(127[.]|::1$)') || exit 10
      for port in 49215 49152; do for address in $all; do
        said=$(timeout 4 bash -c ': </dev/tcp/$0/$1' "$address" $port 2>&1)
        case $?$said in 124* | *'No route'* | *unreachable* | *denied*) ;; *) exit 0 ;; esac
      done; done
      exit 11
      """;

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

  /**
   * What is wrong between this host and another one.
   *
   * @param outward why no guest can migrate to that host
   * @param back why no guest can migrate from that host to this one, as far as ssh could ask that
   *     host
   */
  public record Attempt(String host, Optional<Problem> outward, Optional<Problem> back) {
    /** Returns the problems of both directions. */
    public Stream<Problem> problems() {
      return Stream.concat(outward.stream(), back.stream());
    }
  }

  /** The exit code of a program, and the lines of both its outputs. */
  private record Outcome(int code, List<String> lines) {}

  private final MaintenanceSettings settings;
  private final String here;
  private final SystemProgram programs;

  /** Prepares the attempts of this host, whose name is {@code here}. */
  public HostConnections(MaintenanceSettings settings, String here) {
    this(settings, here, SystemProgram.within(3 * LIMIT_SECONDS));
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

  /** Tries the connections to some hosts in parallel, and on request also those back from them. */
  public List<Attempt> attempt(List<String> hosts, boolean bothWays) {
    return hosts.stream()
        .distinct()
        .gather(Gatherers.mapConcurrent(MAX_PARALLEL, host -> attemptOne(host, bothWays)))
        .toList();
  }

  private Attempt attemptOne(String host, boolean bothWays) {
    return new Attempt(host, fault(host), bothWays ? faultBack(host) : Optional.empty());
  }

  /** Returns what {@code leasehold check --connection-to} answers to the host that has asked. */
  public String answerTo(String host) {
    return fault(host)
        .map(it -> CAUSE + it.cause() + "\n" + REMEDY + it.remedy() + "\n")
        .orElse("");
  }

  /** Asks another host to try its connections to this one, with its own settings and keys. */
  private Optional<Problem> faultBack(String host) {
    // Another user's login would not show what root can do on that host.
    String ssh = settings.usesOurSsh() ? SshKeys.PROGRAM : "ssh";
    List<String> lines =
        sshUri(host)
            .filter(it -> userOf(it).equals("root"))
            .flatMap(_ -> bySsh(ssh, host, List.of("leasehold", "check", "--connection-to", here)))
            .map(command -> run(2 * LIMIT_SECONDS, command).lines())
            .orElse(List.of());
    return after(CAUSE, lines)
        .map(it -> Topic.LIBVIRT.warning(it, after(REMEDY, lines).orElse("")));
  }

  private static Optional<String> after(String label, List<String> lines) {
    return lines.stream()
        .filter(it -> it.startsWith(label))
        .findFirst()
        .map(it -> it.substring(label.length()));
  }

  private Optional<Problem> fault(String to) {
    String uri = settings.uriOf(to);
    // Without no_tty, ssh would try empty passwords, which can lock the account.
    String batch = sshUri(to).isEmpty() ? "" : (uri.contains("?") ? "&" : "?") + "no_tty=1";
    Outcome answer = run("virsh", "--quiet", "--connect", uri + batch, "hostname");
    if (answer.code() == 0) {
      return answer.lines().reversed().stream()
          .filter(ShellWord::isHost)
          .findFirst()
          .flatMap(name -> dataFault(to, name));
    }
    String error =
        answer.code() == TIMED_OUT || answer.lines().isEmpty()
            ? "no answer within " + LIMIT_SECONDS + " s"
            : answer
                .lines()
                .getLast()
                .replaceAll("^error: (Cannot recv data: )?|: Connection reset by peer$", "");
    return Optional.of(
        Topic.LIBVIRT.warning(
            "libvirt on host %s cannot be reached from %s, so no guest can migrate that way: %s"
                .formatted(to, here, error),
            remedy(to, String.join(" ", answer.lines()))));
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
        return ("run \"leasehold setup --cluster DIRECTORY\" on %s. Both hosts need the same"
                + " cluster key and the right time, and sshd on %1$s must let root in with a"
                + " key in /root/.ssh/authorized_keys (PermitRootLogin forced-commands-only is"
                + " enough)")
            .formatted(to);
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

  private String addAddress(String to, String name) {
    return "run on %s, with the address of %s: echo ADDRESS %s >>/etc/hosts"
        .formatted(here, to, ShellWord.of(name));
  }

  /**
   * Tries the connection for a guest's memory, unless the site has chosen its own way for that.
   *
   * @param name the name that the destination's libvirt has for its host, and gives to the source
   */
  private Optional<Problem> dataFault(String to, String name) {
    if (settings.migrateOptions().stream().anyMatch(it -> it.matches("--(migrateuri|tunnel).*"))) {
      return Optional.empty();
    }
    int code = run("sh", "-c", TRY_PORTS, name).code();
    if ((code != NO_ADDRESS && code != PORTS_CLOSED) || hasOwnAddressOrPorts(to)) {
      return Optional.empty();
    }
    String lead = "no guest can migrate from %s to %s, because ".formatted(here, to);
    if (code == PORTS_CLOSED) {
      return Optional.of(
          Topic.LIBVIRT.warning(
              lead + "the TCP ports 49152 to 49215 of " + name + " cannot be reached",
              "run on %s: firewall-cmd --add-port=49152-49215/tcp; firewall-cmd --permanent --add-port=49152-49215/tcp # or: ufw allow 49152:49215/tcp"
                  .formatted(to)));
    }
    return Optional.of(
        Topic.LIBVIRT.warning(
            lead
                + "%s calls itself %s, which %s resolves to no address, or to a loopback address"
                    .formatted(to, name, here),
            name.startsWith("localhost")
                ? "run on %s: hostnamectl set-hostname %s".formatted(to, ShellWord.of(to))
                : addAddress(to, name)));
  }

  /**
   * Whether a host's libvirt is configured with its own migration address or ports. If ssh cannot
   * ask the host, that host is assumed to be configured like this one.
   */
  private boolean hasOwnAddressOrPorts(String host) {
    List<String> grep =
        List.of("grep", "-Eq", "^\\s*migration_(host|port_min)", "/etc/libvirt/qemu.conf");
    int code = bySsh("ssh", host, grep).map(it -> run(LIMIT_SECONDS, it).code()).orElse(SSH_FAILED);
    return code == 0 || (code != 1 && run(LIMIT_SECONDS, grep).code() == 0);
  }

  /**
   * Returns the command line that runs a command on another host without asking any question; empty
   * if {@code migrate_uri} does not use ssh.
   */
  private Optional<List<String>> bySsh(String ssh, String host, List<String> command) {
    Optional<Matcher> uri = sshUri(host);
    if (uri.isEmpty()) {
      return Optional.empty();
    }
    List<String> words = new ArrayList<>(List.of(ssh, "-T", "-x", "-oBatchMode=yes"));
    words.add("-oConnectTimeout=" + LIMIT_SECONDS);
    words.add("-oServerAliveInterval=" + LIMIT_SECONDS);
    Optional.ofNullable(uri.get().group("port")).ifPresent(port -> words.add("-p" + port));
    Optional.ofNullable(uri.get().group("user")).ifPresent(user -> words.add("-l" + user));
    words.addAll(List.of("--", uri.get().group("host")));
    words.add(command.stream().map(ShellWord::of).collect(Collectors.joining(" ")));
    return Optional.of(words);
  }

  private Optional<Matcher> sshUri(String host) {
    return Optional.of(OVER_SSH.matcher(settings.uriOf(host))).filter(Matcher::matches);
  }

  private static String userOf(Matcher uri) {
    return Optional.ofNullable(uri.group("user")).orElse("root");
  }

  private Outcome run(String... command) {
    return run(LIMIT_SECONDS, List.of(command));
  }

  /** Runs a program in a session that has no terminal. */
  private Outcome run(int seconds, List<String> command) {
    String script = "LC_ALL=C setsid -w timeout -k 1 $0 \"$@\" 2>&1; printf '\\n%s\\n' $?";
    List<String> all = new ArrayList<>(List.of("sh", "-c", script, "" + seconds));
    all.addAll(command);
    List<String> lines =
        programs.run(all.toArray(String[]::new)).orElse(List.of()).stream()
            .filter(line -> !line.isBlank())
            .toList();
    return lines.isEmpty() || !lines.getLast().matches("\\d{1,3}")
        ? new Outcome(TIMED_OUT, List.of())
        : new Outcome(Integer.parseInt(lines.getLast()), lines.subList(0, lines.size() - 1));
  }
}
