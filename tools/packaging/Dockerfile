# Builds the container image of a node from the Debian package (docs/how-to/kubernetes.md):
#   tools/package --only deb
#   docker build -f tools/packaging/Dockerfile -t coterie build/packages

# The base image must match the Debian release that the package was built on.
ARG BASE=docker.io/library/debian:12-slim

FROM ${BASE} AS installed
COPY coterie_*.deb /tmp/
RUN useradd --uid 10001 --user-group --home-dir /var/lib/coterie --shell /usr/sbin/nologin coterie \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/coterie_*.deb \
 && rm -rf /tmp/coterie_*.deb /var/lib/apt/lists/*

# Collects the libraries that the package depends on, including those that the CLI loads at run time.
# Vulnerability scanners read the package list in status.d.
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

# --target full includes all of BASE, for runners that need a shell or other programs.
FROM installed AS full
USER 10001:10001
ENV RUNTIME_DIRECTORY=/dev/shm PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
VOLUME /var/lib/coterie
EXPOSE 7400/tcp 7400/udp
ENTRYPOINT ["/usr/bin/coterie"]
CMD ["run", "--config", "/etc/coterie/coterie.toml"]

FROM scratch
COPY --from=chosen /small /
# The user is numeric so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
# The CLI finds the node through /dev/shm, which is writable even with a read-only root file system.
ENV RUNTIME_DIRECTORY=/dev/shm PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
VOLUME /var/lib/coterie
EXPOSE 7400/tcp 7400/udp
ENTRYPOINT ["/usr/bin/coterie"]
CMD ["run", "--config", "/etc/coterie/coterie.toml"]
