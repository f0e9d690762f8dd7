package coterie;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.session.Session;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Transport;
import java.util.concurrent.TimeUnit;

/** Keeps a session open and polled, and replaces it when it lapses. It runs on the loop. */
final class Presence implements Session.Participant {
  private final Client client;
  private final Transport transport;
  private final Loop.Timer timer;
  private final Lifecycle lifecycle;
  private boolean started;

  Presence(Client client, Lifecycle lifecycle) {
    this.client = client;
    this.lifecycle = lifecycle;
    transport = client.transport();
    timer = transport.loop().timer(this::open);
  }

  /** Starts unless it is already running. Any thread may call this. */
  void start() {
    transport.loop().post(() -> {
      if (!started && client.options().enabled()) {
        started = true;
        open();
      }
    });
  }

  @Override
  public void onEnded(Problem why) {
    timer.setIn(0);
  }

  private void open() {
    client.sessions().open(transport.deadline(), (session, failure) -> {
      if (session != null) {
        session.join(this);
      } else if (failure == null) {
        transport.fallbacks().atNextCheck(this::open);
      } else if (failure.kind() != Failure.Kind.FINAL) {
        timer.setIn(TimeUnit.SECONDS.toNanos(2));
      } else if (failure.is("not_allowed")) {
        started = false;
        transport.loop().reporter().report("this instance's token cannot open a session, so the"
            + " instance is not registered and does not follow passivations", failure.error());
        lifecycle.onUnavailable();
      } else if (!failure.is("client_closed")) {
        transport.loop().reporter().report("cannot register this instance yet", failure.error());
        transport.fallbacks().atNextCheck(this::open);
      }
    });
  }
}
