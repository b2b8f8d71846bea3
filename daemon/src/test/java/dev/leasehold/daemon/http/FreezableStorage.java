// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** Storage that can stop answering: whoever asks then waits until his deadline. */
final class FreezableStorage {
  private final Storage storage;
  final List<String> openedLeases = new CopyOnWriteArrayList<>();
  private volatile boolean frozen;
  private volatile Duration perLease = Duration.ZERO;

  FreezableStorage(Storage storage) {
    this.storage = storage;
  }

  void freeze(boolean now) {
    frozen = now;
  }

  /** Makes it take this long to open the file of a lease. */
  void slowDown(Duration time) {
    perLease = time;
  }

  Storage port() {
    return made(Storage.class, storage);
  }

  private <T> T made(Class<T> type, T bare) {
    Class<?>[] types = {type};
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), types, new Way(bare)));
  }

  private static Outcome late(Duration timeout) {
    try {
      Thread.sleep(timeout);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return new Outcome.Unknown(FreezableStorage::late);
  }

  /** To the storage, or to a file of it. */
  private final class Way implements InvocationHandler {
    private final Object bare;

    Way(Object bare) {
      this.bare = bare;
    }

    private static Object bare(Object argument) {
      return Proxy.isProxyClass(argument.getClass())
              && Proxy.getInvocationHandler(argument) instanceof Way way
          ? way.bare
          : argument;
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
      Object[] given = arguments == null ? new Object[0] : arguments.clone();
      given = java.util.Arrays.stream(given).map(Way::bare).toArray();
      boolean waits = given.length > 0 && given[given.length - 1] instanceof Duration;
      if (frozen && waits && !method.getName().equals("awaitWritesSettled")) {
        Outcome outcome = late((Duration) given[given.length - 1]);
        if (method.getReturnType() == Outcome.class) {
          return outcome;
        }
        throw new StorageException(StorageException.TIMED_OUT, "-", method.getName() + " hangs");
      }
      if (method.getName().startsWith("open")
          && given[0] instanceof String path
          && LeaseName.is(path.substring(path.lastIndexOf('/') + 1))) {
        openedLeases.add(path.substring(path.lastIndexOf('/') + 1));
        Thread.sleep(perLease);
      }
      try {
        return switch (method.invoke(bare, given)) {
          case BlockStore store -> made(BlockStore.class, store);
          case Publication.Created(BlockStore store) ->
              new Publication.Created(made(BlockStore.class, store));
          case null -> null;
          case Object other -> other;
        };
      } catch (InvocationTargetException e) {
        throw e.getCause();
      }
    }
  }
}
