package io.fairlead.clouddriver.optional.reads;

/** A row that a view starts from, such as a cluster, a Deployment or a Service. Each root has its own models. */
final class Root {
  final String type;
  final String id;
  final String account;

  Root(String type, String id) {
    this.type = type;
    this.id = id;
    this.account = Ids.account(id);
  }
}
