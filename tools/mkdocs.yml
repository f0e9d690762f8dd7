# Builds the manual as a searchable site in build/site: mkdocs build -f tools/mkdocs.yml
site_name: Coterie
docs_dir: ../docs
site_dir: ../build/site
theme:
  name: mkdocs  # Debian 12 ships the readthedocs theme without some of its scripts.
  highlightjs: false  # The theme would load it from a CDN.
hooks:
  - doxygen/cpp_reference.py  # Adds reference/cpp-api.
markdown_extensions:
  - toc:
      permalink: true

nav:
  - Overview: index.md
  - Tutorials:
      - Your first cluster: tutorial/first-cluster.md
      - A queue worker in Python: tutorial/python-worker.md
      - A node in a C++ program: tutorial/embed-in-cpp.md
  - Services:
      - Concepts: services/concepts.md
      - Locks: services/locks.md
      - Leader election: services/leader-election.md
      - Jobs: services/jobs.md
      - Queues: services/queues.md
      - Journals: services/journals.md
      - Key-value store: services/key-value.md
      - Transactions: services/transactions.md
      - Caches: services/caches.md
      - Publish/subscribe: services/pub-sub.md
      - Membership: services/membership.md
      - Client sessions: services/client-sessions.md
      - Overload: services/overload.md
      - Failure modes: services/failure-modes.md
  - How-to guides:
      - Install: how-to/install.md
      - Deploy an application: how-to/deploy-an-application.md
      - Runbook for managed nodes: how-to/managed-node-runbook.md
      - Run a cluster: how-to/run-a-cluster.md
      - Production checklist: how-to/production-checklist.md
      - Docker and Kubernetes: how-to/kubernetes.md
      - Inspect a cluster: how-to/inspect-a-cluster.md
      - Add and replace nodes: how-to/add-and-replace-nodes.md
      - Run across regions: how-to/multi-region.md
      - Use a load balancer: how-to/load-balancers.md
      - Monitor a cluster: how-to/monitoring.md
      - Investigate with the dashboard: how-to/dashboard.md
      - TLS and authentication: how-to/tls-and-authentication.md
      - Rotate keys: how-to/rotate-keys.md
      - Upgrade: how-to/upgrade.md
      - Backup and disaster recovery: how-to/backup-and-disaster-recovery.md
      - Troubleshooting: how-to/troubleshooting.md
      - Python applications: how-to/python-applications.md
      - Django: how-to/django.md
      - Node.js applications: how-to/nodejs-applications.md
      - Java applications: how-to/java-applications.md
      - Moving from Redis and Celery: how-to/moving-from-redis-and-celery.md
      - Moving from BullMQ: how-to/moving-from-bullmq.md
      - Run queue workers: how-to/queue-workers.md
      - Handle a queue incident: how-to/queue-incidents.md
      - Use the CLI in scripts: how-to/scripting.md
      - Use the HTTP API: how-to/use-the-http-api.md
      - Embed a node: how-to/embedding.md
      - Use the asynchronous API: how-to/async.md
      - Shared files and plugins: how-to/shared-files-and-plugins.md
  - Reference:
      - CLI: reference/cli.md
      - Configuration: reference/configuration.md
      - HTTP API: reference/http-api.md
      - Client libraries: reference/clients.md
      - Queues: reference/queues.md
      - Managed nodes: reference/managed-node.md
      - Session protocol: reference/session-protocol.md
      - What each interface lacks: reference/interfaces.md
      - C++ API: reference/cpp.md
      - C API: reference/c.md
      - Error codes: reference/errors.md
      - Health conditions: reference/conditions.md
      - Events: reference/events.md
      - Metrics: reference/metrics.md
      - Limits: reference/limits.md
      - Threat model: reference/threat-model.md
      - Benchmarks: reference/benchmarks.md
      - What is stable: reference/stability.md
      - Aliases: reference/aliases.md
  - Internals:
      - Architecture: internals/architecture.md
      - Consensus: internals/consensus.md
      - Membership: internals/membership.md
      - Wire protocol: internals/protocol.md
      - Storage: internals/storage.md
      - Testing: internals/testing.md
      - Releasing: internals/releasing.md
      - Design decisions:
          - internals/decisions/index.md
          - internals/decisions/0003-a-lapsed-session-is-over.md
          - internals/decisions/0005-peers-notice-copied-disks.md
          - internals/decisions/0007-a-log-file-of-our-own.md
          - internals/decisions/0008-views-follow-gossip.md
          - internals/decisions/0009-grants-are-kept-by-nodes.md
          - internals/decisions/0011-the-log-is-the-lease.md
          - internals/decisions/0013-damage-healed-by-peers.md
          - internals/decisions/0014-observers-sync-lazily.md
          - internals/decisions/0017-the-state-follows-from-the-log.md
          - internals/decisions/0018-journals-are-stored-in-blocks.md
          - internals/decisions/0020-callers-share-a-command.md
          - internals/decisions/0021-libraries-with-names-of-their-own.md
          - internals/decisions/0022-queues-wait-on-the-disk.md
          - internals/decisions/0023-long-values-on-the-disk.md
          - internals/decisions/0025-the-api-has-a-parser-of-boost.md
          - internals/decisions/0026-the-loop-waits-busily-under-load.md
          - internals/decisions/0030-turns-do-bounded-work.md
          - internals/decisions/0031-codecs-are-generated.md
          - internals/decisions/0032-client-sessions-are-not-attached.md
          - internals/decisions/0033-deliveries-outlive-their-entries.md
          - internals/decisions/0034-resends-need-a-proof.md
          - internals/decisions/0035-the-kernel-knows-no-service.md
          - internals/decisions/0036-caches-share-a-stream.md
          - internals/decisions/0037-managed-nodes-have-a-pure-core.md
          - internals/decisions/0038-a-position-names-its-history.md
