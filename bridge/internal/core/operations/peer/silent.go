package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

// A bridge is silent if it has neither written a heartbeat in time nor deregistered. Its pod may be gone, which is no
// problem. If its address still answers, the pod exists, and the process hangs or does not restart.

const hostCheckTimeout = time.Second

// hostState is what a TCP connection reveals about the pod of a silent bridge.
type hostState int

const (
	hostGone hostState = iota
	hostListening
	hostRefusing
)

// checkHost uses no proxy, because a proxy also accepts connections for a pod that is gone.
func checkHost(ctx context.Context, address string) hostState {
	connection, err := (&net.Dialer{Timeout: hostCheckTimeout}).DialContext(ctx, "tcp", address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return hostRefusing
	}
	if err != nil {
		return hostGone
	}
	_ = connection.Close() // Nothing was written.
	return hostListening
}

func (s *peerState) toSilentFinding() problem.Finding {
	condition := "is not running"
	if s.host == hostListening {
		condition = "has stopped responding"
	}
	return problem.Finding{Check: "peers", Level: problem.Fault, Code: s.code,
		Text: fmt.Sprintf("bridge %q at %s %s, so the deployments and agents that reach it fail",
			s.bridge.Name, s.bridge.Address, condition),
		Fix: "check the status, the previous log and the memory limit of that bridge's container, and restart its pod"}
}
