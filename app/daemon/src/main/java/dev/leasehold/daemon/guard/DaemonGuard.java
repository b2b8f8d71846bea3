// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.journal.Restart;
import dev.leasehold.daemon.log.WhyNot;
import dev.leasehold.daemon.startup.Background;
import dev.leasehold.daemon.systemd.OutageFiles;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.process.GuardProcess;
import dev.leasehold.linux.writes.KeptFiles;
import dev.leasehold.ondisk.Name;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The guard: a shell process that waits for the daemon's death. If guests then have leases, half of
 * the time until those expire has passed, and no other daemon runs, the guard starts a substitute.
 * A substitute is a daemon with the same command line, which exits when nobody has leases or
 * another daemon starts. If not even the substitute starts in time, the guard stops the guests when
 * their leases are lost. Thread-safe.
 */
public final class DaemonGuard implements LeaseListener {
  /** The environment variable that marks a substitute. */
  public static final String SUBSTITUTE = "LEASEHOLD_SUBSTITUTE";

  /**
   * The guard's script. Its arguments are the run directory and the command line of the substitute.
   * It reads three kinds of line from the daemon:
   *
   * <ul>
   *   <li>{@code leases VALID GRACE PID:START...} lists all holders. VALID is the number of seconds
   *       until their leases expire, and GRACE the number of seconds that a guest then has to stop.
   *       START is field 22 of /proc/PID/stat, which tells a process from a later one with its pid.
   *   <li>{@code also VALID GRACE PID:START...} adds further holders.
   *   <li>{@code alone} says that the previous daemon's guard is no longer needed.
   * </ul>
   */
  static final String SCRIPT =
      """
      trap '' HUP INT QUIT TERM PIPE USR1 USR2 TSTP TTIN TTOU
      here=$(pwd)
      cd / && exec >/dev/null
      directory=$1 former=$PPID note=$1/leasehold.guard holders='' substitute=''
      shift
      clock() { IFS='. ' read -r now rest </proc/uptime; }
      noted() { last=''; { read -r last <"$note"; } 2>/dev/null; }
      # Kills the previous daemon's guard, whose pid is in the file $note, and writes our pid there.
      relieve() {
        noted && [ "$last" != $$ ] &&
          grep -qs leasehold-daemon-guard "/proc/$last/cmdline" && kill -KILL "$last"
        rm -f "$note"
        umask 022
        (set -C; echo $$ >"$note") 2>/dev/null
        noted; known=$last
      }
      # Whether a newer guard has written $note. It has not killed us if $note lacked our pid.
      relieved() { noted && [ "$last" != "$known" ]; }
      # Whether another daemon holds the lock on sanlock.pid. The pid in that file may have been
      # reused, so the lock itself is checked. /proc/locks is needed if the daemon's fdinfo cannot
      # be read, and is searched last, because any user can make it endless.
      replaced() {
        { read -r pid <"$directory/sanlock.pid"; } 2>/dev/null && [ "$pid" != "$former" ] &&
          [ -d "/proc/$pid" ] &&
          timeout 3 grep -rqs " WRITE $pid [^ ]*:$(stat -c %i "$directory/sanlock.pid") " \\
            "/proc/$pid/fdinfo" /proc/locks
      }
      # Whether the process PID:START is alive. Its name may contain line breaks, so the fields are
      # taken from the last line of its stat file.
      lives() {
        stat=''
        { while read -r line; do stat=$line; done <"/proc/${1%:*}/stat"; } 2>/dev/null
        [ -n "$stat" ] || return 1
        set -- "${1#*:}" ${stat##*) }
        # State Z is that of the main thread. The process is alive while it has other threads.
        { [ "$2" != Z ] || [ "${19}" -gt 1 ]; } && [ "$2" != X ] && [ "${21}" = "$1" ]
      }
      noted; known=$last
      # Follow the daemon's lines. End of file means that the daemon has died.
      while read -r word good stop all; do
        case $word in
          leases) holders='' ;;
          also) ;;
          alone) relieve; continue ;;
          *) exit 0 ;;
        esac
        clock
        if [ -z "$holders" ] || [ $((now + good)) -lt "$lost" ]; then
          start=$((now + good / 2)) lost=$((now + good)) grace=$stop
        fi
        holders=${holders:+$holders }$all
      done
      # Drops the holders that have exited. Once a substitute has been tried, the others get SIGTERM
      # when their leases have expired, and SIGKILL after the grace period.
      see_to() {
        left=''
        for one in $holders; do
          lives "$one" || continue
          left="$left $one"
          [ -n "$tried" ] || continue
          if [ "$now" -ge $((lost + grace)) ]; then
            kill -KILL "${one%:*}"
          elif [ "$now" -ge "$lost" ]; then
            kill -TERM "${one%:*}"
          fi
        done
        holders=$left
      }
      # $lost may be outdated, and is the earliest expiry of any holder. A substitute knows each
      # lease's real expiry, so no holder is signalled before a substitute has been tried. One that
      # has not taken the lock within 10 s counts as tried, because it may take any time to fail.
      tried='' ran=yes turns=3
      while [ -n "$holders" ] && ! relieved; do
        clock
        if [ -n "$substitute" ] && ! kill -0 "$substitute" 2>/dev/null; then
          wait "$substitute" && exit 0
          substitute='' tried=yes
        fi
        if replaced; then
          [ "$pid" = "$substitute" ] || tried='' ran=yes
        else
          # After a daemon has died, give systemd 5 s to restart it, because only that daemon gets
          # the connection to wdmd. This delay is granted at most three times.
          if [ -n "$ran" ] && [ "$turns" -gt 0 ] && [ "$start" -lt $((now + 5)) ]; then
            start=$((now + 5)) turns=$((turns - 1))
          fi
          ran=''
          [ -z "$substitute" ] || [ "$now" -lt $((begun + 10)) ] || tried=yes
          see_to
          if [ -n "$holders" ] && [ -z "$substitute" ] && [ "$now" -ge "$start" ]; then
            (trap - HUP INT QUIT TERM PIPE USR1 USR2 TSTP TTIN TTOU; cd "$here"; exec "$@" 3<&-) &
            substitute=$! begun=$now
          fi
        fi
        sleep 1
      done
      """;

  private static final String SHELL = "/bin/sh";
  private static final String NAME = "leasehold-daemon-guard";

  /**
   * The pause after the guard was sent the whole list of holders, for each holder in that list. The
   * pause merges the updates that hundreds of renewing lockspaces would cause.
   */
  private static final Duration PAUSE = Duration.ofMillis(1);

  /** A holder that has leases in a lockspace. */
  private record User(HolderId holder, Name lockspace) {}

  private final int grace;
  private final Map<HolderId, ProcessId> processes = new HashMap<>();
  private final Set<User> told = new HashSet<>();
  private boolean alone;
  private Optional<GuardProcess> process = Optional.empty();
  private Optional<OutageFiles> outageFiles = Optional.empty();
  private Optional<LeaseManager> followed = Optional.empty();
  private Optional<Restart> before = Optional.empty();
  private Optional<Tasks.Signal> news = Optional.empty();

  /**
   * Starts the guard, with the rights that this process has now.
   *
   * @param grace the seconds that a guest has to stop
   */
  public DaemonGuard(Environment environment, int grace, Consumer<String> warning) {
    this.grace = grace;
    List<String> line = new ArrayList<>(List.of(SHELL, "-c", SCRIPT, NAME));
    line.add(environment.runDirectory().toString());
    line.addAll(Background.commandLine());
    Map<String, String> variables = new HashMap<>(environment.variables());
    // systemd does not know the substitute.
    variables.keySet().removeAll(List.of("NOTIFY_SOCKET", "LISTEN_FDS", "LISTEN_PID", "ENV"));
    variables.put(SUBSTITUTE, "1");
    try {
      KeptFiles files = new KeptFiles();
      process =
          Optional.of(
              new GuardProcess(line, variables, List.of(files.descriptor()), this::changed));
      outageFiles = Optional.of(new OutageFiles(files, warning));
    } catch (IOException e) {
      warning.accept(
          "no guard process protects the guests if this daemon is killed: " + WhyNot.words(e));
    }
  }

  /**
   * Whether the guard of an earlier daemon still watches guests with leases. It is recognized by
   * its command line, since all files in the run directory may be gone.
   */
  public static boolean isAlive(Path runDirectory) {
    return guards(runDirectory).findAny().isPresent();
  }

  /**
   * Finds a running daemon of this run directory through its guard. The lock file cannot be used
   * for that, because the files of the directory may have been removed.
   */
  public static Optional<ProcessHandle> daemon(Path runDirectory) {
    return guards(runDirectory)
        .flatMap(
            guard -> {
              // The guard's command line ends with its daemon's, apart from the path of java.
              String line = commandLine(guard);
              int java = line.indexOf(marked(runDirectory)) + marked(runDirectory).length();
              String arguments = line.substring(Math.max(0, line.indexOf('\0', java)));
              return guard.parent().stream()
                  .filter(parent -> commandLine(parent).endsWith(arguments));
            })
        .findFirst();
  }

  private static Stream<ProcessHandle> guards(Path runDirectory) {
    // Not ProcessHandle.allProcesses: it reads the stat file of each process, which blocks for as
    // long as another user lets an exec hang in a file system of their own.
    return Stream.ofNullable(new File("/proc").list())
        .flatMap(Stream::of)
        .filter(name -> name.matches("[0-9]+") && isOwn(Path.of("/proc", name)))
        .flatMap(name -> ProcessHandle.of(Long.parseLong(name)).stream())
        // Test this first, because the command line of another user's process may be very long.
        .filter(DaemonGuard::isShell)
        .filter(process -> !process.parent().equals(Optional.of(ProcessHandle.current())))
        .filter(process -> commandLine(process).startsWith(SHELL + "\0-c\0"))
        .filter(process -> commandLine(process).contains(marked(runDirectory)));
  }

  private static boolean isOwn(Path process) {
    try {
      return Files.getAttribute(process, "unix:uid").equals(Account.current().uid());
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Whether a process really executes the shell. Any user can start a setuid program such as su
   * with any command line.
   */
  private static boolean isShell(ProcessHandle process) {
    try {
      Path program = Files.readSymbolicLink(Path.of("/proc", String.valueOf(process.pid()), "exe"));
      // After an upgrade of the shell, " (deleted)" follows its name.
      return program.toString().startsWith(Path.of(SHELL).toRealPath().toString());
    } catch (IOException e) {
      return false;
    }
  }

  private static String marked(Path runDirectory) {
    return NAME + '\0' + runDirectory + '\0';
  }

  /**
   * A process's command line; empty if it has ended, is another user's, or has another root
   * directory, as in a container.
   */
  private static String commandLine(ProcessHandle handle) {
    Path process = Path.of("/proc", String.valueOf(handle.pid()));
    try {
      return isOwn(process) && Files.isSameFile(process.resolve("root"), Path.of("/"))
          ? Files.readString(process.resolve("cmdline"), StandardCharsets.ISO_8859_1)
          : "";
    } catch (IOException e) {
      return "";
    }
  }

  /** Starts to keep the guard informed, now that this daemon renews the leases. */
  public void follow(LeaseManager manager, Restart restart, Tasks tasks) {
    Tasks.Signal changed = tasks.newSignal();
    synchronized (this) {
      followed = Optional.of(manager);
      before = Optional.of(restart);
      news = Optional.of(changed);
    }
    manager.addListener(this);
    outageFiles.ifPresent(manager::addListener);
    tasks.startVital(
        "guard",
        () -> {
          while (true) {
            long seen = changed.version();
            tasks.sleep(PAUSE.multipliedBy(tellAll()));
            boolean _ = changed.await(seen, Duration.ofDays(1));
          }
        });
  }

  private synchronized void changed() {
    news.ifPresent(Tasks.Signal::raise);
  }

  /**
   * Wraps a journal so that it informs the guard, too. The guard thus knows of a guest before the
   * guest is answered and may write, which matters because this process can be killed at any
   * moment.
   */
  public LeaseJournal beside(LeaseJournal journal) {
    return changes -> {
      journal.note(changes);
      note(changes);
    };
  }

  private synchronized void note(LeaseJournal.Changes changes) {
    changes.now().holders().forEach(holder -> processes.put(holder.id(), holder.process()));
    changes.gone().forEach(processes::remove);
    Set<User> more = users(changes.now());
    more.removeIf(told::contains);
    if (!more.isEmpty() && followed.isPresent()) {
      tell("also", more);
    }
  }

  private static Set<User> users(ResourceSnapshot now) {
    Set<User> users = new HashSet<>();
    for (LeaseSnapshot lease : now.leases()) {
      lease.holders().stream()
          .filter(share -> share.slot() >= 0)
          .forEach(share -> users.add(new User(share.holder(), lease.where().id().lockspace())));
    }
    return users;
  }

  /**
   * Tells the guard all holders anew, and for how long their leases are valid.
   *
   * @return the number of holders, counted once for each lockspace
   */
  private synchronized int tellAll() {
    Restart restart = before.orElseThrow();
    boolean decided = restart.isDecided();
    ResourceSnapshot now = followed.orElseThrow().leases().snapshot();
    now.holders().forEach(holder -> processes.put(holder.id(), holder.process()));
    told.clear();
    tell("leases", users(now));
    // Relieve the previous daemon's guard early, because it takes long to read thousands of leases,
    // and that guard's deadline is no longer updated.
    if (!alone
        && (decided
            || restart.left().stream()
                .allMatch(left -> told.containsAll(users(left.resources()))))) {
      alone = true;
      process.ifPresent(guard -> guard.tell("alone", ""));
    }
    return told.size();
  }

  private void tell(String word, Set<User> users) {
    Set<Name> lockspaces = users.stream().map(User::lockspace).collect(Collectors.toSet());
    // The hour applies only if the engine has just dropped all of these lockspaces.
    long good = Duration.ofHours(1).toSeconds();
    for (LockspaceView space : followed.orElseThrow().lockspaces().all()) {
      if (lockspaces.contains(space.spec().name().withoutResidue())) {
        good = Math.min(good, space.remaining().toSeconds());
      }
    }
    // This daemon may obey a shorter watchdog timeout than the configured one.
    int stop = Math.min(grace, followed.orElseThrow().config().get(Setting.GRACE_PERIOD));
    String line =
        users.stream()
            .flatMap(user -> Stream.ofNullable(processes.get(user.holder())))
            .distinct()
            .map(id -> id.pid() + ":" + id.startTicks())
            .collect(Collectors.joining(" ", good + " " + stop + " ", ""));
    process.ifPresent(guard -> guard.tell(word, line));
    told.addAll(users);
  }

  /** Ends the guard together with this daemon, unless leases are still in use. */
  public void end() {
    boolean used =
        followed
                .filter(manager -> !manager.leases().snapshot().holdersOf(_ -> true).isEmpty())
                .isPresent()
            || before.filter(restart -> !restart.isDecided()).isPresent();
    if (!used) {
      process.ifPresent(GuardProcess::done);
    }
  }

  @Override
  public void joined(LockspaceView lockspace) {
    changed();
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    changed();
  }

  @Override
  public void prolonged(Name lockspace) {
    changed();
  }

  @Override
  public void gone(Name lockspace) {
    changed();
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String words) {
    changed();
  }
}
