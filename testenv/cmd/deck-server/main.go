// Command deck-server serves a real Deck. Like the Apache server in Deck's image, it forwards /gate to Gate. It also
// stands in for an authenticating proxy and for jQuery's CDN, so that the browser contacts no other server.
package main

import (
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"
)

func main() {
	var s server
	listen := flag.String("listen", "127.0.0.1:0", "address to listen on")
	flag.StringVar(&s.htmlDir, "html", "", "directory with Deck's index.html")
	flag.StringVar(&s.jqueryDir, "jquery", "", "directory with the files that Deck loads from jQuery's CDN")
	flag.StringVar(&s.defaultUser, "user", "", "user of a browser that has not selected one")
	flag.BoolVar(&s.hasFiat, "fiat", false, "enable Deck's permission settings")
	flag.Func("gate", "URL of Gate", func(text string) (err error) {
		s.gate, err = url.Parse(text)
		return err
	})
	flag.Parse()
	httpServer := &http.Server{Addr: *listen, Handler: s.routes(), ReadHeaderTimeout: 10 * time.Second}
	fmt.Fprintln(os.Stderr, "deck-server:", httpServer.ListenAndServe())
	os.Exit(1)
}
