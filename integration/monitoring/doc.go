// Package monitoring tests the alert rules and dashboards with Prometheus's own engine. It is a separate module because
// Prometheus has hundreds of dependencies.
package monitoring
