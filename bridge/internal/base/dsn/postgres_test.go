package dsn_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestParse_TranslatesPostgresURLs(t *testing.T) {
	const url, result = "jdbc:postgresql://db/cd?", "postgres://u@db:5432/cd?"
	for _, c := range []struct {
		text  string
		hasCA bool
		want  string
	}{
		{url + "tcpKeepAlive=true&ApplicationName=clouddriver", false, result + "sslmode=prefer"},
		{"jdbc:aws-wrapper:postgresql://db/cd?wrapperPlugins=failover", false, result + "sslmode=prefer"},
		{url + "currentSchema=a,+b&connectTimeout=9", false,
			result + "connect_timeout=9&search_path=a%2C%20b&sslmode=prefer"},
		{url + "ssl=true", false, result + "sslmode=verify-full"},
		{url + "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", false, result + "sslmode=require"},
		{url + "sslmode=require&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory", false,
			result + "sslmode=verify-full"},
		{url + "sslmode=verify-ca", false, result + "sslmode=verify-full"},
		{url + "sslmode=verify-ca&sslrootcert=/ca.crt", true, result + "sslmode=verify-ca"},
		{url + "sslmode=disable", true, result + "sslmode=verify-full"},
		{"postgresql://[::1]:6432,b/cd?sslmode=disable", false,
			"postgres://u@[::1]:6432,b:5432/cd?sslmode=disable&target_session_attrs=read-write"},
	} {
		// The installer stores the result, which a bridge parses again.
		for _, text := range []string{c.text, c.want} {
			got, err := dsn.Parse(text, dsn.Settings{User: "u", HasCA: c.hasCA})
			if err != nil || got.DSN != c.want || got.TrustStoreOption != "" {
				t.Errorf("%s: got %+v, %v; want %s", text, got, err, c.want)
			}
		}
		_, err := pgx.ParseConfig(c.want)
		must.NoError(t, err)
	}
	if got, err := dsn.Parse(url+"user=u&sslmode=require&sslrootcert=/ca.crt", dsn.Settings{}); err != nil ||
		got.TrustStoreOption != "sslrootcert" {
		t.Errorf("a root certificate without a CA file: %+v, %v", got, err)
	}
}

func TestParse_KeepsAndHidesPostgresPassword(t *testing.T) {
	const password = "s3cret @:/?&+%"
	c, err := dsn.Parse("jdbc:postgresql://db/cd?user=u%40x&password=s3cret+%40%3A%2F%3F%26%2B%25", dsn.Settings{})
	must.NoError(t, err)
	cfg, err := pgx.ParseConfig(c.DSN)
	must.NoError(t, err)
	if cfg.User != "u@x" || cfg.Password != password || dsn.Password(c.DSN+"&caFile=%2Fca") != password {
		t.Errorf("the driver reads %q and %q from %s", cfg.User, cfg.Password, c.DSN)
	}
	for _, text := range []string{dsn.Redact(c.DSN), c.DSNWithoutPassword()} {
		if strings.Contains(text, "s3cret") || !strings.Contains(text, "@db:5432/cd") {
			t.Errorf("got %s", text)
		}
	}
}

func TestParse_RejectsPostgresURLsWithCause(t *testing.T) {
	const url = "jdbc:postgresql://u:s3cret@db/cd?"
	for text, want := range map[string]string{
		"jdbc:postgresql://db/cd?password=s3cret": "the URL has no user",
		"jdbc:postgresql:cd?password=s3cret":      "this form of URL is not supported",
		"postgres://u:s3cret@db":                  "no valid database name",
		"postgres://u:s3cret@db:port/cd":          "no valid HOST:PORT",
		url + "sslmode=VERIFY_IDENTITY":           "set sslmode to disable",
		url + "sslmod=require":                    "not a known TLS option",
		url + "sslmode=require&sslmode=disable":   "set twice",
		url + "sslcert=/client.crt":               "cannot present a client certificate",
		url + "sslfactory=com.example.Factory":    "sslfactory is not supported",
		url + "socketFactory=com.google.Factory":  "only to a TCP address",
		url + "options=-c%20search_path=a":        "use currentSchema",
		url + "currentSchema=a;sslmode=require":   "separate options with &",
		url + "port=6432":                         "before the options",
		url + "PGDBNAME=other":                    "before the options",
		url + "connectTimeout=5s":                 "number of seconds",
	} {
		_, err := dsn.Parse(text, dsn.Settings{})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
