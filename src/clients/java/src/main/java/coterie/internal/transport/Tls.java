package coterie.internal.transport;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLEngineResult.Status;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManagerFactory;

/** TLS over a channel that does not block. The certificate has to be for the named host. */
public final class Tls {
  private final SSLEngine engine;
  private final SocketChannel channel;
  private final Consumer<Runnable> elsewhere;
  private final ByteBuffer in;
  private final ByteBuffer out;
  private long steps;
  private long transferred;
  private volatile boolean busy;

  /** The checks of the handshake are given to `elsewhere`, which calls again when they are done. */
  Tls(SSLContext context, Address address, SocketChannel channel, Consumer<Runnable> elsewhere)
      throws SSLException {
    this.channel = channel;
    this.elsewhere = elsewhere;
    engine = context.createSSLEngine(address.host().replaceAll("[\\[\\]]", ""), address.port());
    engine.setUseClientMode(true);
    var parameters = engine.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    engine.setSSLParameters(parameters);
    in = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
    out = ByteBuffer.allocate(in.capacity()).flip();
    engine.beginHandshake();
  }

  /** Trusts the certificates of this PEM file alone; without one, those that Java trusts. */
  public static SSLContext trusting(Path file) {
    try {
      if (file == null) {
        return SSLContext.getDefault();
      }
      var store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      try (var pem = Files.newInputStream(file)) {
        for (var one : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
          store.setCertificateEntry("ca" + store.size(), one);
        }
      }
      if (store.size() == 0) {
        throw new IOException("the file contains no certificates");
      }
      var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(store);
      var context = SSLContext.getInstance("TLS");
      context.init(null, trust.getTrustManagers(), null);
      return context;
    } catch (IOException | GeneralSecurityException e) {
      throw new IllegalArgumentException("cannot load CA certificates from " + file + ": " + e, e);
    }
  }

  /** Grows whenever the engine has done something. */
  long steps() {
    return steps;
  }

  /** Returns the number of bytes that were sent or received, including incomplete records. */
  long transferred() {
    return transferred;
  }

  /** The engine is another thread's meanwhile. */
  boolean isBusy() {
    return busy;
  }

  boolean hasUnsent() {
    return out.hasRemaining();
  }

  void write(ByteBuffer from) throws IOException {
    while (flush() && isReady()) {
      var status = engine.getHandshakeStatus();
      if (status == HandshakeStatus.NEED_UNWRAP
          || status != HandshakeStatus.NEED_WRAP && !from.hasRemaining()) {
        return;
      }
      try {
        if (engine.wrap(from, out.clear()).getStatus() != Status.OK) {
          throw new IOException("the TLS connection was closed");
        }
      } finally {
        out.flip();
      }
      steps++;
    }
  }

  /** As a channel's read. */
  int read(ByteBuffer to) throws IOException {
    while (isReady() && engine.getHandshakeStatus() != HandshakeStatus.NEED_WRAP) {
      var result = engine.unwrap(in.flip(), to);
      in.compact();
      if (result.getStatus() == Status.CLOSED) {
        return -1;
      }
      if (result.bytesProduced() > 0) {
        return result.bytesProduced();
      }
      if (result.bytesConsumed() > 0) {
        steps++;
      } else if (!in.hasRemaining()) {
        throw new IOException("a TLS record is too large");
      } else {
        int count = channel.read(in);
        // Without a closure alert, the end may be a truncation (RFC 9112, section 9.8).
        if (count < 0) {
          throw new EOFException("the connection was closed");
        }
        if (count == 0) {
          return 0;
        }
        transferred += count;
      }
    }
    return 0;
  }

  /** Says that the end is meant, if that needs no waiting. */
  void close() throws IOException {
    // Flushing a pending record could complete a request that already counts as not sent.
    if (!busy && !hasUnsent()) {
      engine.closeOutbound();
      engine.wrap(ByteBuffer.allocate(0), out.clear());
      channel.write(out.flip());
    }
  }

  private boolean flush() throws IOException {
    if (out.hasRemaining()) {
      transferred += channel.write(out);
    }
    return !out.hasRemaining();
  }

  private boolean isReady() {
    if (busy) {
      return false;
    }
    if (engine.getHandshakeStatus() != HandshakeStatus.NEED_TASK) {
      return true;
    }
    busy = true;
    elsewhere.accept(() -> {
      for (var task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
        task.run();
      }
      busy = false;
    });
    return false;
  }
}
