// Package pluginapi implements the procedures that Clouddriver's plugin calls for groups. The core's package plugin
// authenticates the calls, and serves commands and the account list itself.
package pluginapi

// Server is the endpoint that the procedures are attached to. It is implemented by plugin.Server.
type Server interface {
	ReserveOperation() (release func(), err error)
	Stopping() <-chan struct{}
}

// Handler implements plugin.GroupProcedures.
type Handler struct {
	Server     Server
	Rollouts   Rollouts
	TaskLeases TaskLeases
	DeckViews  DeckViews
}
