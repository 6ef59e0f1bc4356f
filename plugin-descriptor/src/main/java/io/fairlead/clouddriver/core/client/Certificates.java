package io.fairlead.clouddriver.core.client;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Builds a TLS context from PEM files: a client certificate, its key, and the CAs that verify the bridge. */
final class Certificates {
  private static final Pattern PRIVATE_KEY_PEM =
      Pattern.compile("-----BEGIN ((?:RSA |EC |ENCRYPTED )?PRIVATE KEY)-----([^-]*)-----END \\1-----", Pattern.DOTALL);

  private Certificates() {}

  /** Returns the contents of the files, which the caller compares to detect changes. */
  static byte[][] readFiles(Path... files) throws IOException {
    byte[][] contents = new byte[files.length][];
    for (int i = 0; i < files.length; i++) {
      contents[i] = Files.readAllBytes(files[i]);
    }
    return contents;
  }

  /** Creates a context from a certificate chain, its key and the CAs. Errors never include file contents. */
  static SSLContext createSslContext(byte[] certificate, byte[] key, byte[] cas)
      throws GeneralSecurityException, IOException {
    Certificate[] chain = parseCertificates("certificateFile", certificate).toArray(new Certificate[0]);
    char[] noPassword = {};
    KeyStore keyStore = KeyStore.getInstance("PKCS12");
    keyStore.load(null, noPassword);
    keyStore.setKeyEntry("plugin", parsePrivateKey(key, chain[0].getPublicKey()), noPassword, chain);
    KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(keyStore, noPassword);

    KeyStore trustStore = KeyStore.getInstance("PKCS12");
    trustStore.load(null, noPassword);
    int n = 0;
    for (Certificate ca : parseCertificates("caFile", cas)) {
      trustStore.setCertificateEntry("ca" + n++, ca);
    }
    TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(trustStore);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  private static Collection<? extends Certificate> parseCertificates(String setting, byte[] pem)
      throws GeneralSecurityException {
    Collection<? extends Certificate> list;
    try {
      list = CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(pem));
    } catch (CertificateException e) {
      throw new GeneralSecurityException(setting + ": invalid PEM certificates", e);
    }
    if (list.isEmpty()) {
      throw new GeneralSecurityException(setting + ": no PEM certificate found (-----BEGIN CERTIFICATE-----)");
    }
    return list;
  }

  private static PrivateKey parsePrivateKey(byte[] pem, PublicKey publicKey) throws GeneralSecurityException {
    Matcher matcher = PRIVATE_KEY_PEM.matcher(new String(pem, StandardCharsets.ISO_8859_1));
    if (!matcher.find()) {
      throw new GeneralSecurityException("keyFile: no PEM private key found (-----BEGIN PRIVATE KEY-----)");
    }
    if (matcher.group(1).startsWith("ENCRYPTED") || matcher.group(2).contains("ENCRYPTED")) {
      throw new GeneralSecurityException(
          "keyFile: the key is encrypted; decrypt it with \"openssl pkcs8 -topk8 -nocrypt\"");
    }
    PrivateKey key;
    try {
      byte[] der = Base64.getMimeDecoder().decode(matcher.group(2));
      String algorithm = publicKey.getAlgorithm();
      key = KeyFactory.getInstance(algorithm).generatePrivate(
          new PKCS8EncodedKeySpec(matcher.group(1).equals("PRIVATE KEY") ? der : wrapInPkcs8(der, publicKey)));
      Signature signature = Signature.getInstance(algorithm.equals("RSA") || algorithm.equals("EC")
          ? "SHA256with" + (algorithm.equals("EC") ? "ECDSA" : "RSA") : algorithm);
      signature.initSign(key);
      byte[] signed = signature.sign();
      signature.initVerify(publicKey);
      if (signature.verify(signed)) {
        return key;
      }
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      // Drop the cause, because its message may contain part of the key.
      throw new GeneralSecurityException("keyFile: the private key is corrupt or does not match certificateFile");
    }
    throw new GeneralSecurityException("keyFile: the private key does not match certificateFile");
  }

  /**
   * Converts a PKCS #1 or SEC 1 key, cert-manager's default, to PKCS #8. The missing header holds the algorithm, which
   * is copied from the public key.
   */
  private static byte[] wrapInPkcs8(byte[] inner, PublicKey publicKey) {
    ByteBuffer spki = ByteBuffer.wrap(publicKey.getEncoded());
    readDerLength(spki); // Enter the outer sequence.
    int from = spki.position();
    int size = readDerLength(spki);
    byte[] algorithm = Arrays.copyOfRange(spki.array(), from, spki.position() + size);
    return encodeDer(0x30, new byte[] {2, 1, 0}, algorithm, encodeDer(0x04, inner));
  }

  /** Consumes a DER tag and length, and returns the length. */
  private static int readDerLength(ByteBuffer in) {
    in.get();
    int first = in.get() & 0xff;
    if (first < 0x80) {
      return first;
    }
    int n = 0;
    for (int i = 0; i < (first & 0x7f); i++) {
      n = n << 8 | in.get() & 0xff;
    }
    return n;
  }

  private static byte[] encodeDer(int tag, byte[]... parts) {
    int size = Arrays.stream(parts).mapToInt(p -> p.length).sum();
    ByteBuffer out = ByteBuffer.allocate(size + 4).put((byte) tag);
    if (size > 0xff) {
      out.put((byte) 0x82).put((byte) (size >> 8));
    } else if (size > 0x7f) {
      out.put((byte) 0x81);
    }
    out.put((byte) size);
    Arrays.stream(parts).forEach(out::put);
    return Arrays.copyOf(out.array(), out.position());
  }
}
