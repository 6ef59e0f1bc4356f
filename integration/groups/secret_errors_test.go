package groups

import (
	"strings"
	"testing"
)

// testSecretErrors sends invalid Secrets to real API servers, whose errors quote the patch or the live object.
func testSecretErrors(t *testing.T, x terminal, name string) {
	const (
		wrongType = `"stringData":{"password":"hunter-new","port":5432}`
		notString = "stringData.port must be a string"
		notBase64 = "data.password must be base64"
	)
	secret := func(name, fields string) string {
		return `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"` + name + `"},` + fields + `}`
	}
	// Every value starts with "hunter", which is "aHVudGVy" in base64.
	expect := func(stdin, arguments string, code int, texts ...string) {
		t.Helper()
		x.expect(t, stdin, arguments, code, append(texts, "!hunter", "!aHVudGVy", "!password:")...)
	}
	x.deploy(t, name, secret("login", `"stringData":{"password":"hunter-old"}`))
	for _, c := range []struct{ command, stdin, want string }{
		{"apply -f -", secret("login", wrongType), notString},
		{"apply -f -", secret("new", wrongType), notString},
		{"apply -f -", `{"apiVersion":"v1","kind":"List","items":[` + secret("login", wrongType) + `]}`, notString},
		{"apply -f -", secret("login", `"data":{"password":"hunter new"}`), notBase64},
		{"apply -f -", secret("login", `"strinData":{"password":"hunter-new"}`), `unknown field "strinData"`},
		{"apply -f -", secret("login", `"type":"a/b","stringData":{"password":"hunter-new"}`), "field is immutable"},
		{"apply --server-side=true -f -", secret("login", `"stringData":{"port":["hunter-new"]}`), notString},
		{"replace -f -", secret("login", wrongType), notString},
		{"patch secret login -p {" + wrongType + "}", "", notString},
		{"patch secret login --type merge -p {" + wrongType + "}", "", notString},
		{`patch secret login --type json -p [{"op":"add","path":"/data/port","value":1}]`, "",
			"of type []uint8 (data.port must be a string)"},
	} {
		command := " -- -n " + name + " " + c.command
		expect(c.stdin, "kubectl "+x.env.Clusters[0].Account+command, 1, c.want)
		expect(c.stdin, "kubectl "+name+command, 1, c.want, "3 of 3 clusters rejected", " in demo, demo-2 and demo-3")
	}
	diff := "diff " + name + " -n " + name + " -f -"
	for fields, want := range map[string]string{
		wrongType:                          notString,
		`"data":{"password":"hunter new"}`: notBase64,
		`"type":"a/b"`:                     "type: Invalid value",
	} {
		expect(secret("login", fields), diff, 6, "3 clusters: not checked: the dry run was rejected: ", want,
			"0 of 1 resource unchanged, 1 not checked")
	}
	expect("", "group show "+name+" -o json", 0)
	if _, history := x.run(t, "", "operations -o json"); strings.Contains(history, "hunter-") ||
		!strings.Contains(history, "details omitted") {
		t.Errorf("the history is not redacted: %s", history)
	}
}
