package peer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// WriteVersion returns a value that changes when a mutation of an account starts or ends on any bridge, or when the
// account's sessions change. Every mutation passes through a bridge that has one of these sessions, so no other bridge
// is asked. It returns an error if the value is unknown.
func (c *Client) WriteVersion(ctx context.Context, account string) (string, error) {
	var parts []string
	for _, session := range c.opts.Directory.LocalSessions(account) {
		parts = append(parts, session.SessionID)
	}

	peers := map[endpoint]bool{}
	for _, session := range c.opts.Directory.RemoteSessions(account) {
		peers[endpoint{session.BridgeName, session.BridgeAddress}] = true
	}
	for p := range peers {
		counts, err := c.queryWriteCounts(ctx, p, account)
		if err != nil {
			return "", err
		}
		parts = append(parts, counts...)
	}
	if len(parts) == 0 {
		return "", fmt.Errorf("account %q has no session", account)
	}

	slices.Sort(parts)
	return fmt.Sprint(c.opts.Router.WriteCount(account), " ", strings.Join(parts, " ")), nil
}

// queryWriteCounts returns "SESSION=COUNT" for each of an account's sessions on another bridge.
func (c *Client) queryWriteCounts(ctx context.Context, p endpoint, account string) ([]string, error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	request := &peerv1.ServingRequest{Accounts: []string{account}}
	response, err := peerv1.NewPeerServiceClient(connection).Serving(ctx, request)
	if err != nil {
		return nil, err
	}
	if len(response.GetSessions()) == 0 {
		return nil, fmt.Errorf("the agent of account %q has left bridge %s", account, p.bridgeName)
	}

	var counts []string
	for _, session := range response.GetSessions() {
		counts = append(counts, fmt.Sprint(session.GetSession(), "=", session.GetWriteCount()))
	}
	return counts, nil
}
