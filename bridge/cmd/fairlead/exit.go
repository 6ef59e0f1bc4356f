package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/discovery"
)

// Exit codes, as docs/operate.md and the program's help list them.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitUnreachable = 3
	exitDenied      = 4
	exitNotFound    = 5
	exitFault       = 6
	exitInterrupted = 130
)

// failure is an error that has an exit code of its own.
type failure struct {
	code int
	text string
}

func (f *failure) Error() string { return f.text }

// usage is a mistake in what was typed, which is found only when a command looks closer.
func usage(format string, args ...any) error {
	return &failure{code: exitUsage, text: fmt.Sprintf(format, args...)}
}

// exitCode is an exit code that is passed on; everything has been said already.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// codeOf is the exit code of what a command returned.
func (o *options) codeOf(err error) int {
	var exit exitCode
	var known *failure
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	case errors.As(err, &known):
		return known.code
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	case !o.running:
		return exitUsage // flags or arguments were not taken
	}
	return exitFailed
}

// textOf is what a person reads of an error. What a command was doing when it was interrupted is no fault of that.
func textOf(err error) string {
	var known *failure
	if errors.Is(err, context.Canceled) && !errors.As(err, &known) {
		return "interrupted"
	}
	return err.Error()
}

// explain turns a failed call into what a person can act on.
func (o *options) explain(err error) error {
	if reason := o.distrust(err); reason != "" {
		return &failure{exitUnreachable, reason}
	}
	if unreachable := (*discovery.Error)(nil); errors.As(err, &unreachable) {
		return explainDiscovery(unreachable)
	}
	var refused *connect.Error
	if !errors.As(err, &refused) {
		return err
	}
	switch code := refused.Code(); {
	case code == connect.CodeUnauthenticated && o.tokenFile == "":
		return &failure{exitDenied, o.bridgeName() + " rejected the token in its admin.tokenFile, which may have " +
			"changed since the bridge started; restart the pod, or pass a user token with --token-file"}
	case code == connect.CodeUnauthenticated:
		return &failure{exitDenied,
			fmt.Sprintf("%s rejected the token in %s; use the bridge's admin token (admin.tokenFile) "+
				`or a valid user token from "fairlead token create --role ROLE"`, o.bridgeName(), o.tokenFile)}
	case code == connect.CodePermissionDenied:
		return &failure{exitDenied, refused.Message()}
	case code == connect.CodeUnimplemented && o.podClient() != nil:
		return &failure{exitUnreachable, fmt.Sprintf("%s does not support this command (%s); upgrade the bridge to "+
			"the version of this CLI", o.bridgeName(), refused.Message())}
	case code == connect.CodeUnimplemented || code == connect.CodeUnknown &&
		strings.Contains(refused.Message(), "content-type"):
		return &failure{exitUnreachable,
			fmt.Sprintf("the server at %s is not a bridge's admin API, or the bridge is too old for this command (%s); "+
				"set --bridge to the bridge's admin.address (port 8082 by default)", o.bridgeAddress(), refused.Message())}
	case !connect.IsWireError(err) && code == connect.CodeUnavailable:
		return &failure{exitUnreachable,
			fmt.Sprintf("cannot connect to %s (%s); check that the bridge is running and that --bridge is its "+
				"admin.address. To find the bridge in Kubernetes, pass --bridge-context or --bridge-namespace instead",
				o.bridgeName(), refused.Message())}
	case code == connect.CodeCanceled:
		return &failure{exitInterrupted, "interrupted"}
	case code == connect.CodeUnavailable:
		return &failure{exitUnreachable, refused.Message()}
	case code == connect.CodeNotFound:
		return &failure{exitNotFound, refused.Message()}
	case code == connect.CodeInvalidArgument:
		return &failure{exitUsage, refused.Message()}
	}
	return errors.New(refused.Message())
}
