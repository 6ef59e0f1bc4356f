package cmdutil

import (
	"fmt"
	"io"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// IsBuiltInReturn reports whether a built-in account has taken the name of a released or removed account.
func IsBuiltInReturn(outcome string) bool {
	return outcome == string(store.ReturnConfirmed) || outcome == string(store.ReturnUnconfirmed)
}

// PrintBuiltInReturn prints who serves the name of a released or removed account, if the bridge has reported that.
func PrintBuiltInReturn(w io.Writer, account, outcome string) {
	switch store.ReturnOutcome(outcome) {
	case store.ReturnConfirmed:
		fmt.Fprintf(w, "Clouddriver confirmed that it uses built-in account %s.\n", account)
	case store.ReturnUnconfirmed:
		fmt.Fprintf(w, "The switch to built-in account %s is unconfirmed, because Clouddriver's plugin is too old. "+
			"Check the account in Spinnaker.\n", account)
	case store.ReturnWithoutBuiltIn:
		fmt.Fprintf(w, "Clouddriver has reported no built-in account that takes the name %s.\n", account)
	}
}
