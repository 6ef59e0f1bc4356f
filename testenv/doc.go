// Package testenv runs a complete Fairlead environment on one machine: a Kubernetes control plane, MariaDB, a
// Clouddriver with the plugin, a bridge and agents. By default, all are the real programs. The package is the library
// behind bin/testenv and the test suites.
//
// MySQL and Kube start a single component for a test. Up starts a whole environment, like `bin/testenv up`, and Open
// attaches to a running one.
//
// Components are ordinary processes on free loopback ports, with their data under one directory. They stop on Env.Down
// or at the end of the test that requested them. Components started by a test process also stop if that process is
// killed. If a dependency is missing, tests are skipped with its name, and `bin/testenv` prints what to install.
package testenv
