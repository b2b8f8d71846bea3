// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage;

import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.FileSystemLoopException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Explains exceptions to people who do not know Java. The JDK's own messages are often only a path,
 * or the name of a class.
 */
public final class Reason {
  private static final String OURS = "dev.leasehold.";

  /**
   * The kernel's internal error number with which a forced unmount ends requests to a file server.
   */
  public static final int CUT_OFF_ERRNO = 512;

  /** The meaning of {@link #CUT_OFF_ERRNO}, which the C library does not know. */
  public static final String CUT_OFF =
      "the file server did not answer, and the request was cancelled";

  /** How the JDK words the errors of {@link #isNoAnswer}. It does not give their numbers. */
  private static final Pattern NO_ANSWER =
      Pattern.compile(
          "(?i)(input/output error|remote I/O error|timed out|is not connected|host is down|%s)$"
              .formatted(CUT_OFF));

  private Reason() {}

  /**
   * Whether a read has timed out, or its storage has failed. Such a failure says nothing about the
   * file, unlike the answer that the file is missing, damaged or forbidden.
   */
  public static boolean isNoAnswer(Throwable why) {
    return switch (why) {
      case StorageException fault -> isNoAnswer(fault.toLeaseException());
      case LeaseException fault ->
          switch (fault.code()) {
            case AIO_TIMEOUT, EAGAIN, EIO, ENOTCONN, EREMOTEIO, ETIMEDOUT -> true;
            default -> false;
          };
      default ->
          NO_ANSWER.matcher(of(why)).find()
              || (why.getCause() instanceof Exception cause && isNoAnswer(cause));
    };
  }

  /**
   * The reason for a failure, without the path, which the caller adds. For a bug in our code it
   * gives the source location.
   */
  public static String of(Throwable why) {
    return switch (why) {
      case UncheckedIOException wrapped -> of(Objects.requireNonNull(wrapped.getCause()));
      case NoSuchFileException _ -> "it does not exist";
      case AccessDeniedException _ -> "permission denied";
      case FileSystemLoopException _ -> "its symbolic links form a loop";
      case NotDirectoryException _ -> "it is not a directory";
      case FileAlreadyExistsException _ -> "it exists already";
      case DirectoryNotEmptyException _ -> "it is not empty";
      case FileSystemException fault when fault.getReason() != null -> explained(fault.getReason());
      case IOException fault when fault.getMessage() != null -> explained(fault.getMessage());
      case StorageException fault -> String.valueOf(fault.getMessage());
      case LeaseException fault -> fault.detail();
      case IOException _ -> "input or output failed";
      case IllegalStateException told when told.getMessage() != null -> told.getMessage();
      case InterruptedException _ -> "it was cancelled";
      case OutOfMemoryError _ -> "there is not enough memory";
      default -> "internal error at " + place(why);
    };
  }

  /** The report of a bug with its stack trace, in one line so that no log can split it. */
  public static String ofBug(String where, Throwable bug) {
    StringWriter trace = new StringWriter();
    bug.printStackTrace(new PrintWriter(trace));
    return "internal error in %s; please report it with this trace: %s"
        .formatted(where, trace.toString().strip().replaceAll("\\s+", " "));
  }

  /** The source location in our code at which the exception was thrown, for a bug report. */
  private static String place(Throwable why) {
    StackTraceElement[] trace = why.getStackTrace();
    return Stream.of(trace)
        .filter(call -> call.getClassName().startsWith(OURS))
        .findFirst()
        .or(() -> Stream.of(trace).findFirst())
        .map(call -> call.getFileName() + ":" + call.getLineNumber())
        .orElse("an unknown location");
  }

  private static String explained(String message) {
    return message.replace("Unknown error " + CUT_OFF_ERRNO, CUT_OFF);
  }
}
