package identity

import (
	"path/filepath"
	"runtime"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv/wallclock"
)

// clocks has whole agents and bridges whose clocks are off by an hour, which is tolerated and said, and by more than
// certificates stand.
func clocks(p *place) {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		p.t.Skip("the clock of a process is shifted on linux/amd64 alone")
	}
	own, none := p.env.Bridges[0].Agents, func(map[string]any) {}
	_, token := p.token(0, "clock-*")
	for says, off := range map[string]time.Duration{"bridge_ahead=-1h0m0s": time.Hour,
		"bridge_ahead=1h0m0s": -time.Hour} {
		a := p.askew(own, off, none, token, "clock-a")
		a.says("clock skew between agent and bridge", "synchronize the clocks with NTP", says, "enrolled",
			"msg=attached account=clock-a")
		a.stop()
	}
	a := p.askew(own, -20*365*24*time.Hour, none, token, "clock-lost")
	a.says("the local time is 20", "but the bridge certificate is not valid until",
		"behind the bridge's; synchronize both clocks with NTP")
	a.stop()
	// Certificates that somebody else made are good from the moment on that he made them.
	team := newAuthority(p.t, "Clock CA")
	dir, key := p.t.TempDir(), ecKey(p.t)
	given := p.another(func(config map[string]any) {
		tls := section(config, "agents", "tls")
		tls["certFile"], tls["keyFile"] = write(p.t, dir,
			"tls.crt", team.sign(key, leaf{server: true, from: time.Now()})),
			write(p.t, dir, "tls.key", keyText(p.t, key))
		tls["caFile"] = write(p.t, dir, "ca.crt", team.pem())
	})
	a = p.askew(given.address, -time.Hour, func(config map[string]any) {
		section(config, "clouddriver", "tls")["pin"] = team.pin()
	}, token, "clock-given")
	a.says("the local time is", "The local clock is at least", "behind the bridge's; synchronize both clocks with NTP")
	a.stop()
	p.bridgesAskew(team)
}

func (p *place) bridgesAskew(team *authority) {
	dir, key := p.t.TempDir(), ecKey(p.t)
	bridge := func(off time.Duration) *another {
		b := p.another(func(config map[string]any) {
			section(config, "agents", "tls")["clientCaFile"] = write(p.t, dir, "clients.crt", team.pem())
			section(config, "agents")["certificates"] = []any{map[string]any{"accounts": []any{"clock-*"},
				"issuer": []any{"Clock CA"}}}
			section(config, "agents")["serviceAccounts"] = []any{map[string]any{"issuer": issuer,
				"audience": "fairlead", "subjects": []any{"system:serviceaccount:kube-system:clock"},
				"accounts": []any{"clock-*"}, "jwksFile": write(p.t, dir, "jwks.json", p.jwks())}}
		})
		must.NoError(p.t, wallclock.Shift(b.command.Process.Pid, off))
		return b
	}
	ahead, behind := bridge(time.Hour), bridge(-time.Hour)
	for says, b := range map[string]*another{"bridge_ahead=1h0m0s": ahead, "bridge_ahead=-1h0m0s": behind} {
		// The token's time goes by the database's clock: half an hour is left.
		made, err := b.admin.CreateToken(p.t.Context(),
			connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"clock-*"}, TtlSeconds: 1800}))
		must.NoError(p.t, err)
		kept := filepath.Join(p.t.TempDir(), "certificate.pem")
		keeps := also(shows(p.t, made.Msg.GetToken()), func(config map[string]any) {
			section(config, "clouddriver", "auth")["certificateFile"] = kept
		})
		a := p.agentOf(b.address, keeps, "clock-b")
		a.says("clock skew between agent and bridge", says, "enrolled", "msg=attached account=clock-b")
		a.stop()
		// What one bridge made the others take, and the other way round.
		a = p.agentOf(p.env.Bridges[0].Agents, keeps, "clock-b")
		a.says("msg=attached account=clock-b")
		a.stop()
	}
	fresh := func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		tls["clientCertFile"], tls["clientKeyFile"] = write(p.t, dir,
			"tls.crt", team.sign(key, leaf{name: uid("clock"), from: time.Now()})),
			write(p.t, dir, "tls.key", keyText(p.t, key))
	}
	a := p.agentOf(behind.address, fresh, "clock-c")
	a.says("the client certificate", "is not valid until", "(bridge time: ", "synchronize the clocks with NTP")
	behind.says("is not valid until", "synchronize the clocks with NTP")
	a.stop()
	shown := func(config map[string]any) {
		section(config, "clouddriver", "auth")["serviceAccountTokenFile"] = write(p.t, dir,
			"token", []byte(p.request("kube-system", "clock", "fairlead", "")))
	}
	for b, says := range map[*another]string{ahead: "expired at", behind: "is not valid yet"} {
		a := p.agentOf(b.address, shown, "clock-d")
		a.says("the bridge could not authenticate this agent", says, "(bridge time: ")
		b.says(says, "(bridge time: ")
		a.stop()
	}
}

// askew starts an agent, shifts its clock, and only then gives it the token: what it says from then on it says with
// that clock.
func (p *place) askew(bridge string, off time.Duration, change func(map[string]any), token, account string) *running {
	p.t.Helper()
	a := p.agentOf(bridge, also(shows(p.t, "flt_wrong"), change), account)
	a.says("the bridge could not authenticate this agent")
	must.NoError(p.t, wallclock.Shift(a.command.Process.Pid, off))
	file, _ := section(read(p.t, filepath.Join(a.dir, "armory-agent.yml")), "clouddriver", "auth")["tokenFile"].(string)
	write(p.t, filepath.Dir(file), filepath.Base(file), []byte(token))
	return a
}
