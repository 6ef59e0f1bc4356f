package io.fairlead.clouddriver.core.client;

import static io.fairlead.clouddriver.core.base.Fuzz.CERTIFICATE_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.FAST_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.bytes;
import static io.fairlead.clouddriver.core.base.Fuzz.fuzz;
import static io.fairlead.clouddriver.core.base.Fuzz.mutate;
import static io.fairlead.clouddriver.core.base.Fuzz.randomResponse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Flow;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BridgeClientFuzzTest {
  @TempDir Path dir;

  private static BridgeClient.Stream stream(byte[] response) {
    ResponseBody body = new ResponseBody(Duration.ofSeconds(5), () -> {});
    body.onSubscribe(new Flow.Subscription() {
      @Override
      public void request(long n) {}

      @Override
      public void cancel() {}
    });
    body.onNext(List.of(ByteBuffer.wrap(response)));
    body.onComplete();
    return new BridgeClient.Stream(body);
  }

  @Test
  void parsesOrRejectsAnyResponse() {
    fuzz(FAST_INPUTS, (random, n) -> {
      try (BridgeClient.Stream stream = stream(randomResponse(random))) {
        for (JsonNode message = stream.next(); message != null; message = stream.next()) {
          message.path("exit");
        }
      } catch (IOException rejected) {
        assertNotNull(rejected.getMessage());
      }
    });
  }

  @Test
  void parsesCertificatesOrReportsInvalidSetting() throws Exception {
    List<CertificatesTest.TestCertificate> certificates = List.of(new CertificatesTest.TestCertificate(dir, "rsa",
        "RSA", "2048", "127.0.0.1"), new CertificatesTest.TestCertificate(dir, "ec", "EC", "256", "127.0.0.1"));
    List<byte[][]> files = new ArrayList<>();
    for (CertificatesTest.TestCertificate p : certificates) {
      files.add(new byte[][] {p.certificatePem(), p.pkcs8KeyPem(), p.certificatePem()});
      files.add(new byte[][] {p.certificatePem(), p.traditionalKeyPem(), p.certificatePem()});
    }
    fuzz(CERTIFICATE_INPUTS, (random, n) -> {
      byte[][] pem = files.get(random.nextInt(files.size())).clone();
      int changed = random.nextInt(3);
      pem[changed] = bytes(mutate(random, new String(pem[changed], StandardCharsets.UTF_8)));
      try {
        Certificates.createSslContext(pem[0], pem[1], pem[2]);
      } catch (GeneralSecurityException rejected) {
        assertTrue(rejected.getMessage().matches("(?s)(certificate|key|ca)File: .*"),
            "it names no setting: " + rejected);
      }
    });
  }
}
