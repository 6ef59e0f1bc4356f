package com.netflix.spinnaker.clouddriver.kubernetes.security;

/** A fake of which only the type is used. */
public class KubernetesCredentials {
  public static class Factory {}
}
