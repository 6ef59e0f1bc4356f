package testenv

// Gate describes Spinnaker's API gateway.
//
// Deprecated: Use Service.
type Gate = Service

// Orca describes Spinnaker's pipeline engine.
//
// Deprecated: Use Service.
type Orca = Service
