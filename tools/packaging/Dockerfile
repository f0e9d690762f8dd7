# A node as a container (docs/how-to/kubernetes.md). It is made of the Debian package:
#   tools/package
#   docker build -f tools/packaging/Dockerfile -t coterie build/packages

# Debian 12, as for the package.
ARG BASE=docker.io/library/debian:12-slim

FROM ${BASE} AS installed
COPY coterie_*.deb /tmp/
RUN useradd --uid 10001 --user-group --home-dir /var/lib/coterie --shell /usr/sbin/nologin coterie \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/coterie_*.deb \
 && rm -rf /tmp/coterie_*.deb /var/lib/apt/lists/*

# The package's dependencies name the libraries, also those that the command opens while it runs.
# Scanners for known weaknesses read status.d.
FROM installed AS chosen
RUN set -eu; \
    mkdir -p /small/etc /small/var/lib/dpkg/status.d; \
    todo="coterie tzdata"; \
    while [ -n "$todo" ]; do \
      packages=$todo; todo=; \
      for package in $packages; do \
        [ ! -e /small/var/lib/dpkg/status.d/$package ] || continue; \
        dpkg-query -s $package >/small/var/lib/dpkg/status.d/$package; \
        dpkg-query -L $package >>/tmp/files; \
        echo /usr/share/doc/$package/copyright >>/tmp/files; \
        todo="$todo$(dpkg-query -W -f '${Pre-Depends},${Depends}' $package | tr , '\n' \
          | sed -En 's/^ ?((lib|zlib|gcc-)[^ :]*).*/ \1/p')"; \
      done; \
    done; \
    grep -E '^(/usr)?/lib(64)?/|^/usr/bin/coterie$|^/etc/coterie/|^/usr/share/zoneinfo/' /tmp/files \
      | grep -vE '/(gconv|systemd|zoneinfo/right)(/|$)' \
      | tar -c --no-recursion -T - | tar -x -C /small; \
    grep '/copyright$' /tmp/files | sort -u | tar -ch --hard-dereference -T - | tar -x -C /small; \
    cp -L /etc/os-release /small/etc; \
    grep -E '^(root|coterie):' /etc/passwd >/small/etc/passwd; \
    grep -E '^(root|coterie):' /etc/group >/small/etc/group; \
    install -d -o coterie -g coterie -m 700 /small/var/lib/coterie

# --target full: with all of BASE, for runners that need a shell or other programs. Else as below.
FROM installed AS full
USER 10001:10001
ENV RUNTIME_DIRECTORY=/dev/shm PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
VOLUME /var/lib/coterie
EXPOSE 7400/tcp 7400/udp
ENTRYPOINT ["/usr/bin/coterie"]
CMD ["run", "--config", "/etc/coterie/coterie.toml"]

FROM scratch
COPY --from=chosen /small /
# By its number, so that Kubernetes sees that it is not root.
USER 10001:10001
# Commands in the container find the node there. Every container may write to it, whatever its root is.
ENV RUNTIME_DIRECTORY=/dev/shm PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
VOLUME /var/lib/coterie
EXPOSE 7400/tcp 7400/udp
ENTRYPOINT ["/usr/bin/coterie"]
CMD ["run", "--config", "/etc/coterie/coterie.toml"]
