package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.session.Session;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Keeps a session open and polled, and replaces it when it lapses. It runs on the loop. */
final class Presence implements Session.Participant {
  private final Client client;
  private final Transport transport;
  private final Loop.Timer timer;
  private final Lifecycle lifecycle;
  private final Preview preview;
  private final Loop.Timer loneStart;
  private boolean started;
  private volatile Session current;

  Presence(Client client, Lifecycle lifecycle) {
    this.client = client;
    this.lifecycle = lifecycle;
    preview = client.preview();
    transport = client.transport();
    timer = transport.loop().timer(this::open);
    loneStart = transport.loop().timer(this::startAlone);
  }

  /** Starts unless it is already running. Any thread may call this. */
  void start() {
    transport.loop().post(() -> {
      if (!started && client.options().enabled()) {
        started = true;
        open();
        if (client.startsInBackground()) {
          loneStart.setIn(client.sessions().startTimeLeft());
        }
      }
    });
  }

  /** Starts, and keeps reachesQuorum() current even without sessions. Any thread may call this. */
  void monitorQuorum() {
    start();
    transport.loop().post(preview::onHealthCheck);
  }

  /** Returns whether the latest contact reached a quorum. Any thread may call this. */
  boolean reachesQuorum() {
    var session = current == null ? client.sessions().current() : current;
    return preview.isReady() || session != null && session.reachesQuorum();
  }

  @Override
  public void onPoll(Json response) {
    preview.end();
  }

  @Override
  public void onEnded(Problem why) {
    timer.setIn(0);
  }

  private void open() {
    client.sessions().open(transport.deadline(), true, (session, failure) -> {
      if (session != null) {
        current = session;
        session.join(this);
      } else if (failure == null) {
        preview.onSessionRefused();
        transport.fallbacks().atNextCheck(this::open);
      } else if (failure.kind() != Failure.Kind.FINAL) {
        timer.setIn(TimeUnit.SECONDS.toNanos(2));
      } else if (failure.is("not_allowed")) {
        started = false;
        transport.loop().reporter().report("this instance's token cannot open a session, so the"
            + " instance is not registered and does not follow passivations", failure.error());
        lifecycle.onUnavailable();
        preview.onSessionRefused();
      } else if (!failure.is("client_closed")) {
        transport.loop().reporter().report("cannot register this instance yet", failure.error());
        transport.fallbacks().atNextCheck(this::open);
      }
    });
  }

  /** Puts an instance without a session into service, if a node last knew it as active. */
  private void startAlone() {
    if (!client.sessions().isStarting()) {
      return;
    }
    var request = Request.get("instances", client.options().qualifiedName()).in(Lane.DIRECT)
        .within(Duration.ofNanos(2 * transport.options().attemptTimeout()));
    if (client.options().followNode() || client.hasManagedNode()) {
      request.at(transport.nodes().get(0));
    }
    transport.fetch(request, (state, error) -> {
      if (error != null || state.flag("passive") || !state.flag("node_active")) {
        loneStart.setIn(TimeUnit.SECONDS.toNanos(1));
      } else if (client.sessions().isStarting()) {
        lifecycle.onUnavailable();
      }
    });
  }
}
