package coterie.internal.transport;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;

/** Where a node listens: a socket's path, or a host, a port and a proxy's path prefix. */
public record Address(Path path, String host, int port, boolean tls, String prefix) {
  private static final int USUAL_PORT = 7420;
  private static final String URL = "https?://([\\w.-]+|\\[[^\\]]+\\])(:\\d{1,5})?"
      + "(/[\\w.~%!$&'()*+;=:-]+)*/?";
  /** The messages do not repeat the text, which may have a secret by mistake. */
  public static Address parse(String text) {
    var forms = "invalid node address: use http://HOST:PORT or https://HOST:PORT, optionally with"
        + " a path prefix, or the path of a socket or data directory";
    if (!text.contains("://")) {
      if (text.isEmpty() || text.matches("[^/]*:\\d+|cot_[^/]*")) {
        throw new IllegalArgumentException(forms);
      }
      return of(Path.of(text));
    }
    try {
      var uri = new URI(text);
      // URI takes no host with an underscore, and containers have such names.
      var authority = String.valueOf(uri.getRawAuthority());
      if (text.matches(URL)) {
        int colon = authority.endsWith("]") ? -1 : authority.lastIndexOf(':');
        int port = colon < 0 ? USUAL_PORT : Integer.parseInt(authority.substring(colon + 1));
        if (port <= 0xffff) {
          return new Address(null, colon < 0 ? authority : authority.substring(0, colon), port,
              uri.getScheme().equals("https"), uri.getRawPath().replaceFirst("/$", ""));
        }
      }
    } catch (URISyntaxException e) {
      throw new IllegalArgumentException(forms);
    }
    throw new IllegalArgumentException(forms);
  }

  public static Address of(Path path) {
    return new Address(path, "localhost", 0, false, "");
  }

  /** Returns all socket addresses, and may block. Names and links change, so nothing is cached. */
  List<SocketAddress> resolve() throws IOException {
    if (path == null) {
      return Arrays.stream(InetAddress.getAllByName(host))
          .<SocketAddress>map(ip -> new InetSocketAddress(ip, port)).toList();
    }
    var socket = Files.isDirectory(path) ? path.resolve("api.sock") : path;
    // A link may be too long for a socket's address where its target is not.
    return List.of(
        UnixDomainSocketAddress.of(Files.isSymbolicLink(socket) ? socket.toRealPath() : socket));
  }

  String authority() {
    return path == null ? host + ":" + port : host;
  }

  @Override
  public String toString() {
    return path == null ? (tls ? "https://" : "http://") + authority() + prefix
        : path.toString();
  }
}
