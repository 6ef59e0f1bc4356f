# A module for one cluster. It uses the caller's helm and kubernetes providers.
terraform {
  required_version = ">= 1.11"
  required_providers {
    helm       = { source = "hashicorp/helm", version = "~> 3.1" }
    kubernetes = { source = "hashicorp/kubernetes", version = "~> 3.1" }
  }
}

variable "cluster_name" {
  type = string
}

variable "region" {
  type = string
}

variable "token" {
  description = "The fleet's enrollment token. It is not stored in the plan or the state."
  type        = string
  sensitive   = true
  ephemeral   = true
}

resource "kubernetes_namespace_v1" "fairlead" {
  metadata {
    name = "fairlead"
  }
}

resource "kubernetes_secret_v1" "token" {
  metadata {
    name      = "fairlead-token"
    namespace = kubernetes_namespace_v1.fairlead.metadata[0].name
  }
  data_wo = { token = var.token }
  # Increase this number to write a new token.
  data_wo_revision = 1
}

resource "helm_release" "agent" {
  name      = "fairlead-agent"
  namespace = kubernetes_secret_v1.token.metadata[0].namespace
  chart     = "oci://REGISTRY/charts/fairlead-agent"
  version   = "VERSION"
  values    = [templatefile("${path.module}/values.yaml", { cluster_name = var.cluster_name, region = var.region })]
  # The agent of a rebuilt cluster is not ready until replaceAfter has passed.
  timeout = 600
}
