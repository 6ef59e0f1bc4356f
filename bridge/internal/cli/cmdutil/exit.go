package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// The exit codes, as documented in "fairlead help exit-codes".
const (
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 3
	ExitDenied      = 4
	ExitNotFound    = 5
	ExitCheckFailed = 6
	ExitInterrupted = 130
)

// ExitError is an error with a specific exit code.
type ExitError struct {
	Code    int
	Message string
	// Reason identifies what the admin API did not find. It is empty for other errors.
	Reason reasoncode.Code
}

func (f *ExitError) Error() string { return f.Message }

// NewError returns an error that makes the CLI print text and exit with code.
func NewError(code int, text string) error { return &ExitError{Code: code, Message: text} }

// UsageErrorf returns a usage error, for invalid input that a command detects after flag parsing.
func UsageErrorf(format string, args ...any) error {
	return &ExitError{Code: ExitUsage, Message: fmt.Sprintf(format, args...)}
}

// SilentExitError makes the CLI exit with a code without printing an error.
type SilentExitError int

func (e SilentExitError) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// ExitCode returns the exit code for a command's error.
func (o *Options) ExitCode(err error) int {
	var exit SilentExitError
	var exitErr *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	case errors.As(err, &exitErr):
		return exitErr.Code
	case errors.Is(err, context.Canceled):
		return ExitInterrupted
	case !o.ArgsValidated:
		return ExitUsage // Parsing the flags or arguments failed.
	}
	return ExitFailed
}

// ErrorMessage returns the text to print for an error. If the command was canceled, it returns "interrupted" instead of
// the error of the step that happened to be running.
func ErrorMessage(err error) string {
	var exitErr *ExitError
	if errors.Is(err, context.Canceled) && !errors.As(err, &exitErr) {
		return "interrupted"
	}
	return err.Error()
}

// ExplainError converts the error of an API call to an actionable message with an exit code.
func (o *Options) ExplainError(err error) error {
	if exitErr, isExplained := errors.AsType[*ExitError](err); isExplained {
		return exitErr
	}
	if proxyErr := (*netproxy.Error)(nil); errors.As(err, &proxyErr) {
		return NewError(ExitUnreachable, "cannot connect to "+o.DescribeBridge()+": "+proxyErr.Error())
	}
	if reason := o.explainTLSError(err); reason != "" {
		return NewError(ExitUnreachable, reason)
	}
	if unreachable := (*discovery.Error)(nil); errors.As(err, &unreachable) {
		return explainDiscoveryError(unreachable)
	}
	var rpcErr *connect.Error
	if !errors.As(err, &rpcErr) {
		return err
	}
	switch code := rpcErr.Code(); {
	case code == connect.CodeUnauthenticated && o.selectedLogin() != nil:
		return NewError(ExitDenied, fmt.Sprintf(`%s rejected your login; run "fairlead login %s". If that fails too, `+
			"an operator can find the reason in the bridge log", o.DescribeBridge(), o.bridgeAddress()))
	case code == connect.CodeUnauthenticated && o.TokenFile == "":
		return NewError(ExitDenied, o.DescribeBridge()+" rejected the token in its admin.tokenFile, which may have "+
			"changed since the bridge started; restart the pod, or pass a user token with --token-file")
	case code == connect.CodeUnauthenticated:
		return NewError(ExitDenied,
			fmt.Sprintf("%s rejected the token in %s; use the bridge's admin token (admin.tokenFile) "+
				`or a valid user token from "fairlead token create --role ROLE"`, o.DescribeBridge(), o.TokenFile))
	case code == connect.CodePermissionDenied:
		return NewError(ExitDenied, rpcErr.Message())
	case code == connect.CodeUnimplemented && o.podClient() != nil:
		return NewError(ExitUnreachable, fmt.Sprintf("%s does not support this command (%s); upgrade the bridge to "+
			"the version of this CLI", o.DescribeBridge(), rpcErr.Message()))
	case code == connect.CodeUnimplemented || code == connect.CodeUnknown &&
		strings.Contains(rpcErr.Message(), "content-type"):
		return NewError(ExitUnreachable,
			fmt.Sprintf("the server at %s is not a bridge's admin API, or the bridge is too old for this command (%s); "+
				"set --bridge to the bridge's admin.address (port 8082 by default)", o.bridgeAddress(), rpcErr.Message()))
	case isConnectionLost(err):
		return NewError(ExitUnreachable, fmt.Sprintf("lost the connection to %s (%s); check that the bridge is "+
			"running and that --bridge is its admin.address", o.DescribeBridge(), rpcErr.Message()))
	case !connect.IsWireError(err) && code == connect.CodeUnavailable:
		return NewError(ExitUnreachable,
			fmt.Sprintf("cannot connect to %s (%s); check that the bridge is running and that --bridge is its "+
				"admin.address. To find the bridge in Kubernetes, pass --bridge-context or --bridge-namespace instead",
				o.DescribeBridge(), rpcErr.Message()))
	case code == connect.CodeCanceled:
		return NewError(ExitInterrupted, "interrupted")
	case code == connect.CodeUnavailable:
		return NewError(ExitUnreachable, rpcErr.Message())
	case code == connect.CodeNotFound:
		return &ExitError{Code: ExitNotFound, Message: rpcErr.Message(),
			Reason: reasoncode.Parse(apierror.Detail(err).GetReasonCode())}
	case code == connect.CodeInvalidArgument:
		return NewError(ExitUsage, rpcErr.Message())
	}
	return errors.New(rpcErr.Message())
}

// isConnectionLost reports whether the bridge closed the connection or canceled the request before it responded. The
// error code alone is not enough, because connect reports both a connection reset and Ctrl-C as canceled.
func isConnectionLost(err error) bool {
	if connect.IsWireError(err) {
		return connect.CodeOf(err) == connect.CodeCanceled
	}
	var netErr *net.OpError
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &netErr) && (netErr.Op == "read" ||
		netErr.Op == "write")
}
