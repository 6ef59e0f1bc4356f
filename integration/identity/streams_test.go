package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// testProxyClosesStreams uses an HTTP/2 proxy that closes idle or old streams while the connection stays open. The
// session must end with the first closed stream, the agent must reconnect, and operations must run at most once.
func testProxyClosesStreams(p *fixture) {
	invariant.AtMostOnce(p.t)
	ca := newAuthority(p.t, "Proxy CA")
	b := p.startBridge(func(config map[string]any) {
		section(config, "agents")["plaintext"], section(config, "agents")["proxied"], section(config,
			"agents")["heartbeat"] = true, true, "1s"
		// Operations wait for the agent to reconnect. This timeout only guards against a hang.
		section(config, "operations")["agentWaitTimeout"] = waitTimeout.String()
	})
	key := ecKey(p.t)
	dir := p.t.TempDir()
	pair, err := tls.LoadX509KeyPair(writeFile(p.t, dir, "crt", ca.sign(key, leaf{server: true})),
		writeFile(p.t, dir, "key", keyPEM(p.t, key)))
	must.NoError(p.t, err)
	proxy, err := faultnet.ListenHTTP2(pair, b.address)
	must.NoError(p.t, err)
	p.t.Cleanup(proxy.Close)
	_, token := p.createToken(0, "ending-*")
	a := p.startAgent(proxy.Address(), combine(withToken(p.t, token), func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		tls["proxied"], tls["cacertFile"] = true, writeFile(p.t, dir, "proxy-ca.crt", ca.pem())
	}), "ending-a")
	a.awaitOutput("msg=attached account=ending-a")
	admin, err := os.ReadFile(p.env.Bridges[0].AdminTokenFile)
	must.NoError(p.t, err)
	n := 0
	createNext := func() {
		p.t.Helper()
		n++
		must.NoError(p.t, b.createConfigMap(strings.TrimSpace(string(admin)), "ending-a", fmt.Sprintf("ending-%d", n)))
	}
	for range 2 {
		// Heartbeats use the session stream, so the other two streams are idle between operations.
		offset := len(a.String())
		must.NoError(p.t, endStream(must.Context(p.t, waitTimeout), proxy,
			faultnet.StreamLimits{IdleTimeout: 2 * time.Second}))
		a.awaitOutputAfter(offset, "connected to a bridge")
		createNext()
	}
	for range 2 {
		// Operations run back to back, so that the stream ends during one.
		offset := len(a.String())
		ctx, ended := must.Context(p.t, waitTimeout), make(chan error, 1)
		go func() { ended <- endStream(ctx, proxy, faultnet.StreamLimits{MaxAge: 3 * time.Second}) }()
		for len(ended) == 0 {
			createNext()
		}
		must.NoError(p.t, <-ended)
		a.awaitOutputAfter(offset, "connected to a bridge")
	}
	createNext()
	if output := a.String(); strings.Contains(output, "level=ERROR") {
		p.t.Errorf("the agent logged a closed stream as an error:\n%s", tail(output))
	}
}

// endStream applies the limits until the proxy has ended a stream. It then removes them, so that the agent does not
// have to reconnect and finish its operation before they expire again.
func endStream(ctx context.Context, proxy *faultnet.HTTP2Proxy, limits faultnet.StreamLimits) error {
	idleBefore, oldBefore := proxy.ResetCounts()
	proxy.SetLimits(limits)
	defer proxy.SetLimits(faultnet.StreamLimits{})
	return testenv.Wait(ctx, func(context.Context) error {
		if idle, old := proxy.ResetCounts(); idle == idleBefore && old == oldBefore {
			return fmt.Errorf("the proxy has not ended a stream with limits %+v", limits)
		}
		return nil
	})
}

// createConfigMap creates a ConfigMap. It fails if the ConfigMap exists.
func (b *extraBridge) createConfigMap(token, account, name string) error {
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Arguments: []string{"create", "-o", "json",
		"-f", "-"},
		Stdin: fmt.Appendf(nil, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: default}\n", name)})
	request.Header().Set("Authorization", "Bearer "+token)
	stream, err := b.admin.Execute(b.t.Context(), request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var text strings.Builder
	code := int32(-1)
	for stream.Receive() {
		text.Write(stream.Msg().GetStderr())
		if e, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok {
			code = e.ExitCode
		}
	}
	if code != 0 {
		return errors.Join(fmt.Errorf("create %s: %d %s", name, code, text.String()), stream.Err())
	}
	return stream.Err()
}
