package coterie;

import coterie.internal.Failure;
import coterie.internal.Loop;
import coterie.internal.Session;
import coterie.internal.Transport;
import java.util.concurrent.TimeUnit;

/** Keeps a session open and polled, and replaces it when it lapses. It runs on the loop. */
final class Presence implements Session.Participant {
  private final Transport transport;
  private final Loop.Timer timer;
  private final Lifecycle lifecycle;
  private boolean started;

  Presence(Transport transport, Lifecycle lifecycle) {
    this.transport = transport;
    this.lifecycle = lifecycle;
    timer = transport.loop().timer(this::open);
  }

  /** Starts unless it is already running. Any thread may call this. */
  void start() {
    transport.loop().post(() -> {
      if (!started && transport.options().enabled()) {
        started = true;
        open();
      }
    });
  }

  @Override
  public void onEnded(CoterieException why) {
    timer.setIn(0);
  }

  private void open() {
    transport.sessions().open(transport.deadline(), (session, failure) -> {
      if (session != null) {
        session.join(this);
      } else if (failure == null) {
        transport.fallbacks().atNextCheck(this::open);
      } else if (failure.kind() != Failure.Kind.FINAL) {
        timer.setIn(TimeUnit.SECONDS.toNanos(2));
      } else if (failure.is("not_allowed")) {
        started = false;
        transport.threads().warn("this instance's token cannot open a session, so the instance is"
            + " not registered and does not follow passivations", failure.error());
        lifecycle.onUnavailable();
      } else if (!failure.is("client_closed")) {
        transport.threads().warn("cannot register this instance; retrying", failure.error());
        transport.fallbacks().atNextCheck(this::open);
      }
    });
  }
}
