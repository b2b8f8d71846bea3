// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.witness;

import dev.leasehold.cluster.PromiseNetwork;
import dev.leasehold.cluster.host.WitnessAddresses;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.MessageTags;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.linux.RateLimiter;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.UnsupportedAddressTypeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * The UDP socket at which a daemon asks its witnesses and answers other hosts. It is open if this
 * host has the cluster key.
 *
 * <p>One thread receives. Another one reads the key and this host's addresses, so that a disk which
 * hangs delays no answer. Thread-safe.
 */
public final class WitnessSocket implements PromiseNetwork, AutoCloseable {
  /** How often the key is read, and a socket that has failed is opened again. */
  private static final long POLL_MILLIS = 2000;

  /**
   * The addresses are read once in this many polls; reading them is slow on a host with a network
   * interface for each guest.
   */
  private static final int POLLS_FOR_ADDRESSES = 15;

  /**
   * The rate limit, so that a flood cannot starve the renewals. A flood then acts like a lost
   * network.
   */
  private static final int DATAGRAMS_PER_SECOND = 5000;

  /** Takes the messages that arrive. */
  @FunctionalInterface
  public interface Receiver {
    /** Returns the answer to send back, if there is one. Must not wait for storage. */
    Optional<PromiseMessage> receive(UUID store, PromiseMessage message);
  }

  private final Optional<String> listen;
  private final Path keyFile;
  private final BiConsumer<String, InetSocketAddress> reserve;
  private final Consumer<String> warning;
  private final RateLimiter pace = new RateLimiter(DATAGRAMS_PER_SECOND);

  private volatile Optional<DatagramChannel> channel = Optional.empty();
  private volatile Optional<MessageTags> tags = Optional.empty();
  private volatile List<String> addresses = List.of();
  private volatile List<String> keyIds = List.of();
  private volatile Optional<String> fault = Optional.empty();
  private volatile boolean closed;

  /** The fault that was logged last. Only the thread that polls uses this field. */
  private Optional<String> warned = Optional.empty();

  /**
   * Creates the socket, which is not opened before {@link #start}.
   *
   * @param listen the value of {@code witness_listen}; empty if this host is not to listen
   * @param reserve gets that value and its address before the socket is bound, and keeps other
   *     users from taking the address while no daemon runs
   */
  public WitnessSocket(
      Optional<String> listen,
      Path keyFile,
      BiConsumer<String, InetSocketAddress> reserve,
      Consumer<String> warning) {
    this.reserve = reserve;
    this.listen = listen;
    this.keyFile = keyFile;
    this.warning = warning;
  }

  /**
   * Begins to keep the socket open, and returns at once.
   *
   * @param isNeeded whether a store has Leasehold's format, so that it is worth a warning if the
   *     socket cannot be opened. In sanlock's format it only serves to detect split storage
   */
  public void start(BooleanSupplier isNeeded, Receiver receiver) {
    Threads.start(
        "leasehold-witness-socket",
        () -> {
          for (long poll = 0; !closed; poll++) {
            maintain(receiver, poll % POLLS_FOR_ADDRESSES == 0);
            warnOnce(fault().filter(_ -> isNeeded.getAsBoolean()));
            Threads.sleep(POLL_MILLIS);
          }
          shut();
        });
  }

  private void warnOnce(Optional<String> cause) {
    if (cause.isPresent() && !cause.equals(warned)) {
      warning.accept("this host cannot talk to its witnesses: " + cause.get());
    }
    warned = cause;
  }

  private void maintain(Receiver receiver, boolean readsAddresses) {
    try {
      ClusterKey key = ClusterKey.read(keyFile);
      tags = Optional.of(key.messageTags());
      keyIds = key.ids();
      if (channel.isEmpty()) {
        open(receiver);
      }
      if (readsAddresses || addresses.isEmpty()) {
        addresses =
            WitnessAddresses.of((InetSocketAddress) channel.orElseThrow().getLocalAddress());
      }
      fault = Optional.empty();
    } catch (IOException e) {
      // An open socket keeps the key that was read last, because guests may depend on it now.
      fault = Optional.of(String.valueOf(e.getMessage()));
    }
  }

  private void open(Receiver receiver) throws IOException {
    if (listen.isEmpty()) {
      throw new IOException("witness_listen is \"\" in leasehold.conf; remove that line");
    }
    String setting = "witness_listen = \"" + listen.get() + "\"";
    InetSocketAddress address =
        WitnessAddresses.parse(listen.get())
            .orElseThrow(() ->
                new IOException(
                    setting
                        + " is not a port, or an IP address with a port; correct it in"
                        + " leasehold.conf"));
    boolean isFixed = address.getPort() != 0; // With port 0 the kernel chooses a free port.
    if (isFixed) {
      reserve.accept(listen.get(), address);
    }
    DatagramChannel opened = DatagramChannel.open();
    try {
      // The socket shares its address with the reservation. The kernel allows that to no other
      // user.
      opened.setOption(StandardSocketOptions.SO_REUSEPORT, isFixed);
      opened.bind(address);
    } catch (IOException | UnsupportedAddressTypeException e) {
      opened.close();
      throw new IOException(
          "the UDP port of %s cannot be opened: %s; free it, or choose another one in leasehold.conf"
              .formatted(setting, e.getMessage()),
          e);
    }
    // A send to a path whose buffer is full must not hold up the questions on the other paths.
    opened.configureBlocking(false);
    channel = Optional.of(opened);
    Threads.startVital("leasehold-witness", () -> serve(opened, receiver));
  }

  private void serve(DatagramChannel open, Receiver receiver) {
    // One byte more than a message has, so that a longer datagram is detected.
    ByteBuffer buffer = ByteBuffer.allocate(PromiseDatagram.SIZE + 1);
    try (Selector selector = Selector.open()) {
      SelectionKey _ = open.register(selector, SelectionKey.OP_READ);
      while (open.isOpen()) {
        SocketAddress from = open.receive(buffer.clear());
        if (from == null) {
          int _ = selector.select(_ -> {}, POLL_MILLIS);
        } else {
          pace.await();
          answer(Arrays.copyOf(buffer.array(), buffer.position()), from, receiver);
        }
      }
    } catch (IOException | RuntimeException e) {
      if (open.isOpen()) {
        warning.accept("the socket for witnesses has failed, and is opened again: " + e);
        shut();
      }
    }
  }

  private void answer(byte[] bytes, SocketAddress from, Receiver receiver) {
    Optional<PromiseDatagram> datagram = tags.flatMap(key -> PromiseDatagram.decode(bytes, key));
    if (datagram.isPresent()) {
      UUID store = datagram.get().store();
      receiver
          .receive(store, datagram.get().message())
          .ifPresent(answer -> sendTo(from, new PromiseDatagram(store, answer)));
    }
  }

  @Override
  public void send(UUID store, List<String> to, PromiseMessage question) {
    PromiseDatagram datagram = new PromiseDatagram(store, question);
    to.forEach(text -> WitnessAddresses.parse(text).ifPresent(it -> sendTo(it, datagram)));
  }

  @Override
  public boolean ping(List<String> to, Duration timeout) {
    return WitnessAddresses.ping(to, timeout);
  }

  private void sendTo(SocketAddress address, PromiseDatagram datagram) {
    Optional<DatagramChannel> open = channel;
    Optional<MessageTags> key = tags;
    try {
      if (open.isPresent() && key.isPresent()) {
        int _ = open.get().send(ByteBuffer.wrap(datagram.encode(key.get())), address);
      }
    } catch (IOException | UnsupportedAddressTypeException e) {
      // This network path is down. The status names a witness that answers at none
      // of its addresses.
    }
  }

  /** The addresses at which this host can be asked; none while it does not listen. */
  public List<String> addresses() {
    return addresses;
  }

  /** The ids of the keys with which this host asks and answers, the newest first. */
  public List<String> keyIds() {
    return keyIds;
  }

  /** Says why the socket could not be opened, and what to do. It is empty if the socket is open. */
  public Optional<String> fault() {
    return fault.filter(_ -> channel.isEmpty());
  }

  private void shut() {
    Optional<DatagramChannel> open = channel;
    channel = Optional.empty();
    addresses = List.of();
    try {
      if (open.isPresent()) {
        open.get().close();
      }
    } catch (IOException e) {
      // The descriptor is closed all the same.
    }
  }

  @Override
  public void close() {
    closed = true;
    shut();
  }
}
