package weirnet_test

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"weir"
	"weir/weirnet"
	"weir/weirtest"
)

func TestAWrongAddressIsRefusedWithoutBeingShown(t *testing.T) {
	for _, address := range []string{
		"secret", "secret:0", "secret:65536", "secret:http", ":1", "secret@localhost:1", "redis://me:secret@localhost:1",
	} {
		_, err := weirnet.Dial("tcp", address)
		weirtest.WantError(t, err, weir.Refused)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", address, err)
		}
	}
	_, err := weirnet.Dial("udp", "localhost:1")
	weirtest.WantError(t, err, weir.Refused)
}

func TestAnUnknownAuthorityIsRefusedAndAStoppedServerUnavailable(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	address := server.Listener.Addr().String()
	_, err := weirnet.DialTLS("tcp", address)
	server.Close()
	weirtest.WantError(t, err, weir.Refused)
	_, err = weirnet.Dial("tcp", address)
	weirtest.WantError(t, err, weir.Unavailable)
}
