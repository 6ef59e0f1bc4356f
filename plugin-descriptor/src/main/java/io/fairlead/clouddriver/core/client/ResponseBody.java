package io.fairlead.clouddriver.core.client;

import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpResponse.BodySubscriber;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * A streaming response body. Unlike the JDK's stream, it has a read timeout, which detects a dead bridge, and closing
 * it cancels the call. It buffers at most one unread chunk, so a slow reader applies backpressure to the bridge.
 */
final class ResponseBody extends InputStream implements BodySubscriber<ResponseBody> {
  // Compared by identity, because ordinary chunks can also be empty.
  private static final List<ByteBuffer> END_OF_BODY = new ArrayList<>();

  private final BlockingQueue<List<ByteBuffer>> chunks = new LinkedBlockingQueue<>();
  private final CompletableFuture<Flow.Subscription> subscription = new CompletableFuture<>();
  private volatile Throwable failure;
  private volatile Duration readTimeout;
  private final Runnable onTimeout;
  private List<ByteBuffer> chunk = List.of();
  private int bufferIndex;
  private boolean ended;

  /** {@code onTimeout} runs when a read times out. */
  ResponseBody(Duration readTimeout, Runnable onTimeout) {
    this.readTimeout = readTimeout;
    this.onTimeout = onTimeout;
  }

  /** Sets the timeout for subsequent reads. */
  void setReadTimeout(Duration timeout) {
    readTimeout = timeout;
  }

  @Override
  public CompletionStage<ResponseBody> getBody() {
    return CompletableFuture.completedFuture(this);
  }

  @Override
  public void onSubscribe(Flow.Subscription s) {
    subscription.complete(s);
    s.request(1);
  }

  @Override
  public void onNext(List<ByteBuffer> buffers) {
    chunks.add(buffers);
  }

  @Override
  public void onError(Throwable t) {
    failure = t;
    chunks.add(END_OF_BODY);
  }

  @Override
  public void onComplete() {
    chunks.add(END_OF_BODY);
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
  }

  @Override
  public int read(byte[] target, int offset, int length) throws IOException {
    if (length == 0) {
      return 0;
    }
    while (!ended && !hasBufferedBytes()) {
      awaitChunk();
    }
    if (ended) {
      return -1;
    }
    ByteBuffer buffer = chunk.get(bufferIndex);
    int n = Math.min(length, buffer.remaining());
    buffer.get(target, offset, n);
    return n;
  }

  private boolean hasBufferedBytes() {
    while (bufferIndex < chunk.size() && !chunk.get(bufferIndex).hasRemaining()) {
      bufferIndex++;
    }
    return bufferIndex < chunk.size();
  }

  private void awaitChunk() throws IOException {
    List<ByteBuffer> next;
    try {
      next = chunks.poll(Math.max(1, readTimeout.toMillis()), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
    if (next == null) {
      onTimeout.run();
      throw new HttpTimeoutException("no data received from the bridge for " + readTimeout.toSeconds() + "s");
    }
    if (next == END_OF_BODY) {
      ended = true;
      if (failure != null) {
        // The JDK's message describes the state of its HTTP parser, which means nothing in a task log.
        throw new IOException("the connection to the bridge was lost", failure);
      }
      return;
    }
    chunk = next;
    bufferIndex = 0;
    subscription.join().request(1);
  }

  @Override
  public void close() {
    subscription.thenAccept(Flow.Subscription::cancel);
    chunks.add(END_OF_BODY);
  }
}
