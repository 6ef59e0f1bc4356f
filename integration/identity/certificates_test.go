package identity

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func testExternalClientCertificates(p *fixture) {
	team, stranger := newAuthority(p.t, "Team CA"), newAuthority(p.t, "Stranger CA")
	dir := p.t.TempDir()
	b := p.startBridge(func(config map[string]any) {
		tls := section(config, "agents", "tls")
		tls["clientCaFile"], tls["clientCrlFile"] = writeFile(p.t, dir, "clients.crt", team.pem()),
			writeFile(p.t, dir, "clients.crl", team.revocationList())
		section(config, "agents")["certificates"] = []any{
			map[string]any{"accounts": []any{"uid-*"}, "subject": []any{"UID=([a-z]){3}:[1-9]{3}:ksvc"},
				"issuer": []any{"^CN=Team CA$"}},
			map[string]any{"accounts": []any{"spiffe-*"}, "uri": []any{"spiffe://prod.example/ns/*/sa/agent"}},
		}
	})
	withCertificate := func(certificate, key []byte, overrides map[string]any) func(map[string]any) {
		dir := p.t.TempDir()
		return func(config map[string]any) {
			tls := section(config, "clouddriver", "tls")
			tls["clientCertFile"], tls["clientKeyFile"] = writeFile(p.t, dir, "tls.crt", certificate),
				writeFile(p.t, dir, "tls.key", key)
			for name, value := range overrides {
				tls[name] = value
			}
		}
	}
	n := 0
	for form, f := range keyFormats(p.t) {
		account := fmt.Sprintf("uid-%d", n)
		n++
		overrides := map[string]any{}
		if form == "encrypted PKCS #8" {
			overrides["clientKeyFilePassword"] = keyPassword
		}
		a := p.startAgent(b.address, withCertificate(team.sign(f.key, leaf{name: uidSubject("abc:123:ksvc")}), f.text,
			overrides), account)
		a.awaitOutput("msg=attached account=" + account)
		a.stop()
	}
	key := ecKey(p.t)
	text := keyPEM(p.t, key)
	spiffe := team.sign(key, leaf{uri: "spiffe://prod.example/ns/team/sa/agent"})
	a := p.startAgent(b.address, withCertificate(spiffe, text, nil), "spiffe-a", "uid-a")
	a.awaitOutput("msg=attached account=spiffe-a", "bridge rejected the account",
		`is not authorized for account \"uid-a\": the bridge's agents.certificates rules allow only spiffe-*; add the account to a rule`)
	for _, c := range []struct {
		certificate []byte
		says        string
	}{
		{stranger.sign(key, leaf{name: uidSubject("abc:123:ksvc")}),
			"was issued by an untrusted CA (CN=Stranger CA); add the CA to agents.tls.clientCaFile, or give the agent another certificate (clouddriver.tls.clientCertFile)"},
		{team.sign(key, leaf{name: uidSubject("nobody")}), "no rule in agents.certificates matches the client certificate"},
		{team.sign(key, leaf{name: uidSubject("abc:123:ksvc"), server: true}),
			"is not valid for client authentication"},
		{team.sign(key, leaf{name: uidSubject("abc:123:ksvc"), notBefore: time.Now().Add(time.Hour)}),
			"(bridge time: "},
		{team.sign(key, leaf{name: uidSubject("abc:123:ksvc"), notBefore: time.Now().Add(-3 * time.Hour)}),
			"or synchronize the clocks with NTP"},
	} {
		a := p.startAgent(b.address, withCertificate(c.certificate, text, nil), "uid-z")
		a.awaitOutput("the bridge could not authenticate this agent", c.says)
		b.awaitOutput("agent rejected", "what=session", c.says)
		a.stop()
	}
	// A revocation closes the session within seconds and prevents new sessions.
	offset := len(a.String())
	writeFile(p.t, dir, "clients.crl", team.revocationList(spiffe))
	a.awaitOutputAfter(offset, "was revoked by its CA (CN=Team CA) at")
	b.awaitOutput("closing session because the agent's identity is no longer valid")
	// A bridge without certificate rules reports the missing setting.
	a = p.startAgent(p.env.Bridges[0].Agents,
		withCertificate(stranger.sign(key, leaf{name: uidSubject("abc:123:ksvc")}), text, nil), "uid-z")
	a.awaitOutput("was issued by an untrusted CA (CN=Stranger CA); set agents.tls.clientCaFile")
}

func testExternalServerCertificate(p *fixture) {
	first, second := newAuthority(p.t, "First CA"), newAuthority(p.t, "Second CA")
	dir := p.t.TempDir()
	// Mount the files as the kubelet mounts a Secret: they are symlinks into the directory that ..data points to, and
	// an update replaces ..data.
	mount := func(name string, a *authority) {
		key := ecKey(p.t)
		must.NoError(p.t, os.Mkdir(filepath.Join(dir, name), 0o700))
		writeFile(p.t, filepath.Join(dir, name), "tls.key", keyPEM(p.t, key))
		writeFile(p.t, filepath.Join(dir, name), "tls.crt", a.sign(key, leaf{server: true}))
		writeFile(p.t, filepath.Join(dir, name), "ca.crt", a.pem())
		must.NoError(p.t, os.Symlink(name, filepath.Join(dir, "..next")))
		must.NoError(p.t, os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
	}
	mount("..first", first)
	for _, file := range []string{"tls.key", "tls.crt", "ca.crt"} {
		must.NoError(p.t, os.Symlink(filepath.Join("..data", file), filepath.Join(dir, file)))
	}
	b := p.startBridge(func(config map[string]any) {
		tls := section(config, "agents", "tls")
		tls["certFile"], tls["keyFile"], tls["caFile"] = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"),
			filepath.Join(dir, "ca.crt")
	})
	withPin := func(a *authority) func(map[string]any) {
		return func(config map[string]any) { section(config, "clouddriver", "tls")["pin"] = a.pin() }
	}
	_, token := p.createToken(0, "given-*")
	a := p.startAgent(b.address, combine(withToken(p.t, token), withPin(first)), "given-a")
	a.awaitOutput(connectedMessage)
	a.stop()
	mount("..second", second)
	late := p.startAgent(b.address, combine(withToken(p.t, token), withPin(second)), "given-a")
	late.awaitOutput(connectedMessage)
	late.stop()
	old := p.startAgent(b.address, combine(withToken(p.t, token), withPin(first)), "given-a")
	old.awaitOutput("does not match the pin", second.pin(), "clouddriver.tls.pin is "+first.pin(), "fairlead status")
	b.awaitOutput("agent rejected", "what=handshake", "rejected this bridge's certificate", "clouddriver.tls.pin",
		"fairlead status")
}
