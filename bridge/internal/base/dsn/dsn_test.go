package dsn_test

import (
	"os"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
)

func TestParse_TranslatesToTheGoDriver(t *testing.T) {
	const plain = "u@tcp(db:3306)/cd"
	const preferred, required, verified = plain + "?tls=preferred", plain + "?tls=skip-verify", plain + "?tls=true"
	const caOnly = verified + "&sslMode=VERIFY_CA"
	for text, want := range map[string]string{
		" jdbc:mysql://db/cd\n": preferred,
		"mysql://db/cd":         preferred,
		"jdbc:mysql://db:3306/cd?useSSL=false&useUnicode=true&someTuning=1":         plain,
		"jdbc:mysql://db/cd?useSSL=true":                                            preferred,
		"jdbc:mysql://db/cd?useSSL=true&amp;requireSSL=yes":                         required,
		"jdbc:mysql://db/cd?useSSL=true&verifyServerCertificate=true":               caOnly,
		"jdbc:mysql://db/cd?useSSL=false&sslmode=verify_ca":                         caOnly,
		"jdbc:mysql://db/cd?sslMode=REQUIRED&tlsVersions=TLSv1.2,TLSv1.3":           required,
		"jdbc:mysql:aurora://db/cd?serverTimezone=America/New_York":                 preferred,
		"jdbc:mysql:replication://db,reader/cd?sslMode=REQUIRED":                    required,
		"jdbc:aws-wrapper:mysql://db/cd?sslMode=VERIFY_IDENTITY&wrapperPlugins=efm": verified,
		"jdbc:mariadb://db/cd?useSsl=true":                                          verified,
		"jdbc:mariadb://db/cd?useSSL":                                               verified,
		"jdbc:mariadb://db/cd?useSSL=true&trustServerCertificate=true":              required,
		"jdbc:mariadb://db/cd?sslMode=verify-full":                                  verified,
		"jdbc:mariadb://[::1]:3307/cd?sslMode=disable":                              "u@tcp([::1]:3307)/cd",
		"jdbc:mysql://db/cd?useSSL=false&connectTimeout=2500":                       plain + "?timeout=2.5s",

		caOnly: caOnly,
		verified + "&verifyServerCertificate=true": verified,

		"jdbc:mariadb://db/cd?sslMode=verify-ca":                          caOnly,
		"jdbc:mariadb://db/cd?useSSL&disableSslHostnameVerification=true": caOnly,

		// These modes were compared with Connector/J 8.0 and 9.7, and with the MariaDB driver 2.7 and 3.5.
		"jdbc:mysql://db/cd?sslMode=DISABLED&requireSSL=true":         plain,
		"jdbc:mysql://db/cd?sslmode=disabled&requireSSL=true":         required,
		"jdbc:mysql://db/cd?require%53SL=true":                        required,
		"jdbc:mysql:aurora://db/cd?useSSL=true":                       verified,
		"jdbc:mariadb://db/cd?useSSL=true&sslMode=disable":            verified,
		"jdbc:mariadb://db/cd?useSSL=true&sslMode=trust":              verified,
		"jdbc:mariadb://db/cd?useSSL=true&trustServerCertificate=yes": verified,
		// Only the MariaDB driver has these options.
		"jdbc:mysql://db/cd?useSSL=true&serverSslCert=/ca.pem": verified,
		"jdbc:mysql://db/cd?useSSL=true&permitMysqlScheme":     verified,

		plain + "?autoCommit=true":                               plain + "?autoCommit=true",
		plain + "?wait_timeout=5&tls=true":                       plain + "?wait_timeout=5&tls=true",
		plain + "?useSSL=false&characterEncoding=utf8":           plain,
		plain + "?serverTimezone=Europe/Berlin&sslMode=REQUIRED": required,
		plain + "?tls=true&useUnicode=true":                      verified,
		"jdbc:mysql://" + plain:                                  plain,
		"other@tcp(db:3306)/cd":                                  plain,
	} {
		if c, err := dsn.Parse(text, dsn.Settings{User: "u"}); err != nil || c.DSN != want {
			t.Errorf("%s: got %+v, %v; want %s", text, c, err, want)
		}
	}
}

func TestParse_KeepsCredentials(t *testing.T) {
	for text, want := range map[string]string{
		"jdbc:mysql://db/cd?user=u&password=p%40%2F%26:?": "p@/&:?",
		"jdbc:mysql://u:p%2F@+@db/cd":                     "p/@ ",
		"mysql://u:p%2F@+@db/cd":                          "p/@+",
		"jdbc:mariadb://db/cd?user=u&password=100%+":      "100%+",
		"u:a://b@tcp(db)/cd?useUnicode=true":              "a://b",
		"u:a)/b?c/d@tcp(db)/cd":                           "a)/b?c/d",
		"tcp(db)/cd?user=u&password=p/q":                  "p/q",
	} {
		c, err := dsn.Parse(text, dsn.Settings{})
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if cfg, err := mysql.ParseDSN(c.DSN); err != nil || cfg.User != "u" || cfg.Passwd != want {
			t.Errorf("%s: got %s, %v; want the password %s", text, c.DSN, err, want)
		}
	}
}

func TestParse_CAFileEnablesVerification(t *testing.T) {
	const pinned = "?sslMode=VERIFY_CA&trustCertificateKeyStoreUrl=file:/ca.jks"
	for _, options := range []string{"", "?useSSL=false", "?sslMode=REQUIRED",
		strings.Replace(pinned, "_CA", "_IDENTITY", 1)} {
		c, err := dsn.Parse("jdbc:mysql://u@db/cd"+options, dsn.Settings{HasCA: true})
		if err != nil || c.DSN != "u@tcp(db:3306)/cd?tls=true" || c.TrustStoreOption != "" {
			t.Errorf("%s: got %+v, %v", options, c, err)
		}
	}
	c, err := dsn.Parse("jdbc:mysql://u@db/cd"+pinned, dsn.Settings{})
	if err != nil || c.TrustStoreOption != "trustCertificateKeyStoreUrl" {
		t.Errorf("without a CA file: got %+v, %v", c, err)
	}
}

func TestParse_RejectsWithCauseAndWithoutPassword(t *testing.T) {
	const url, plain = "jdbc:mysql://u:s3cret@db/cd?", "u:s3cret@tcp(db)/cd?"
	for text, want := range map[string]string{
		"jdbc:sqlserver://db/cd?password=s3cret":         `unsupported prefix "jdbc:sqlserver:"`,
		"jdbc:mysql+srv://u:s3cret@db/cd":                "this form of URL is not supported",
		"jdbc:mysql://db/cd?password=s3cret":             "the URL has no user",
		"jdbc:mysql://u:s3cret@db":                       "no valid database name",
		"jdbc:mysql://u:s3cret/x@db/cd":                  "no valid HOST:PORT",
		"jdbc:mysql://${DB_HOST}/cd":                     "replace any placeholders",
		"jdbc:mysql://(host=db,password=s3cret)/cd":      "(host=HOST) are not supported",
		"jdbc:mysql:///cd?socketFactory=x":               "socketFactory is not supported",
		url + "password=s3cret%":                         "percent-encoding",
		url + "password=x&ssls3cret":                     "one of the options is not a known TLS option",
		"jdbc:mysql://u:x?ssls3cret@db/cd":               "one of the options is not a known TLS option",
		url + "sslMod=REQUIRED":                          "sslMod is not a known TLS option",
		url + "sslMode=REQUIRE":                          "sslMode must be",
		url + "requireSSL=ture":                          "requireSSL must be true or false",
		url + "useSSL=true&useSSL=false":                 "set twice",
		url + "useUnicode=true;requireSSL=true":          "separate options with &",
		url + "tlsVersions=TLSv1.3":                      "excludes TLS 1.2",
		url + "clientCertificateKeyStoreUrl=file:/c.jks": "client certificate",
		url + "wrapperPlugins=failover,iam":              "authentication plugin",
		url + "connectTimeout=5s":                        "milliseconds",
		plain + "tls=false&requireSSL=true":              "tls=false conflicts",
		plain + "useCursorFetch=true":                    "useCursorFetch is not a parameter",
		plain + "strict=true":                            "strict is not supported",
		"u:s3cret@db/cd":                                 "invalid DSN",
	} {
		_, err := dsn.Parse(text, dsn.Settings{})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// The plugin's PreconditionsTest reads the same file.
func TestParse_AcceptsSameURLsAsPlugin(t *testing.T) {
	content, err := os.ReadFile("../../../../plugin-descriptor/src/test/resources/jdbc-urls.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		verdict, url, _ := strings.Cut(line, " ")
		if _, err := dsn.Parse(url, dsn.Settings{User: "u"}); (err == nil) != (verdict == "accept") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
