package identity

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// authProxy terminates TLS with its own certificate and requires a bearer token, like an identity-aware proxy. It uses
// HTTP/2 on both sides.
type authProxy struct {
	address string
	// validToken is the token that the proxy accepts.
	validToken atomic.Value
	// rejected counts the requests with any other token.
	rejected atomic.Int64
}

func (p *fixture) startAuthProxy(ca *authority, bridge string) *authProxy {
	p.t.Helper()
	key := ecKey(p.t)
	dir := p.t.TempDir()
	pair, err := tls.LoadX509KeyPair(writeFile(p.t, dir, "crt", ca.sign(key, leaf{server: true})),
		writeFile(p.t, dir, "key", keyPEM(p.t, key)))
	must.NoError(p.t, err)
	proxy, err := faultnet.ListenHTTP2(pair, bridge)
	must.NoError(p.t, err)
	p.t.Cleanup(proxy.Close)
	x := &authProxy{address: proxy.Address()}
	proxy.SetAuthorizer(func(r *http.Request) bool {
		if want, _ := x.validToken.Load().(string); r.Header.Get("Authorization") != "Bearer "+want {
			x.rejected.Add(1)
			return false
		}
		return true
	})
	return x
}

func testTLSTerminatingProxy(p *fixture) {
	ca := newAuthority(p.t, "Proxy CA")
	b := p.startBridge(func(config map[string]any) {
		section(config, "agents")["plaintext"], section(config, "agents")["proxied"] = true, true
	})
	x := p.startAuthProxy(ca, b.address)
	x.validToken.Store("planted-proxy-bearer-2")
	dir := p.t.TempDir()
	file := writeFile(p.t, dir, "proxy-ca.crt", ca.pem())
	// The command prints an outdated token first and a valid token afterward.
	command := filepath.Join(dir, "token")
	must.NoError(p.t, os.WriteFile(command,
		fmt.Appendf(nil, "#!/bin/sh\necho x >>%[1]s/calls\nN=$(wc -l <%[1]s/calls); [ $N -gt 1 ] && N=2; printf '{\"token\": \"planted-proxy-bearer-%%s\"}' $N\n", dir), 0o700))
	viaProxy := func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		tls["proxied"], tls["cacertFile"] = true, file
		section(config, "clouddriver", "auth")["tokenCommand"] = map[string]any{"command": command, "format": "json"}
	}
	id, token := p.createToken(0, "proxied-*")
	a := p.startAgent(x.address, combine(withToken(p.t, token), viaProxy), "proxied-a", "foreign")
	a.awaitOutput("msg=attached account=proxied-a", "bridge rejected the account", "foreign")
	if x.rejected.Load() == 0 {
		p.t.Error("the first token was not refused")
	}
	a.awaitOutput("returned HTTP 401 (Unauthorized)", "clouddriver.auth.token or tokenCommand")
	calls, err := os.ReadFile(filepath.Join(dir, "calls"))
	must.NoError(p.t, err)
	if n := strings.Count(string(calls), "\n"); n != 2 {
		p.t.Errorf("the command ran %d times", n)
	}
	b.awaitOutput("session opened", "certificate of token "+id)
	offset := len(a.String())
	_, err = p.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.awaitOutputAfter(offset, "was revoked")
	a.stop()

	_, token = p.createToken(0, "proxied-*")
	// The bridge behind the proxy has a different CA, so the pinned CA did not sign its challenge.
	wrong := p.startAgent(x.address, combine(withToken(p.t, token), viaProxy, func(config map[string]any) {
		section(config, "clouddriver", "tls")["pin"] = ca.pin()
	}), "proxied-a")
	wrong.awaitOutput("the bridge's CA does not match the pin")
	wrong.stop()
	// An agent that is not configured for a proxy presents a TLS certificate that never reaches the bridge.
	unaware := p.startAgent(x.address, combine(withToken(p.t, token), viaProxy, func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		delete(tls, "proxied")
		delete(tls, "pin")
	}), "proxied-a")
	unaware.awaitOutput("a proxy is terminating TLS", "clouddriver.tls.proxied", "agents.proxied")
	unaware.stop()
	// An external certificate is verified in the same way.
	team := newAuthority(p.t, "Team CA")
	externalBridge := p.startBridge(func(config map[string]any) {
		section(config, "agents")["plaintext"], section(config, "agents")["proxied"] = true, true
		section(config, "agents", "tls")["clientCaFile"] = writeFile(p.t, dir, "clients.crt", team.pem())
		section(config, "agents")["certificates"] = []any{map[string]any{"accounts": []any{"given-*"},
			"subject": []any{"UID=abc"}}}
	})
	x = p.startAuthProxy(ca, externalBridge.address)
	x.validToken.Store("fixed")
	key := ecKey(p.t)
	crt, keyFile := writeFile(p.t, dir, "tls.crt", team.sign(key, leaf{name: uidSubject("abc")})),
		writeFile(p.t, dir, "tls.key", keyPEM(p.t, key))
	g := p.startAgent(x.address, func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		tls["proxied"], tls["cacertFile"], tls["clientCertFile"], tls["clientKeyFile"] = true, file, crt, keyFile
		section(config, "clouddriver", "auth")["token"] = "fixed"
	}, "given-a")
	g.awaitOutput("msg=attached account=given-a")
}
