package downloads

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
	server { listen %s sndbuf=64k; root .; }
}`

func TestNginxRestartsInADownload(t *testing.T) {
	testenv.SlowOnly(t, "it starts nginx")
	l := nettest.Listen(t)
	l.Close()
	dir, want := t.TempDir(), content(1, 64<<20) // more than the sockets can buffer
	for name, data := range map[string][]byte{"file": want, "nginx.conf": fmt.Appendf(nil, nginxConfig, l.Addr())} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start := func() (kill func()) {
		cmd := exec.Command("nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
		cmd.Stderr = t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatalf("%v; install the Debian package nginx", err)
		}
		kill = func() { cmd.Process.Kill(); cmd.Wait() }
		t.Cleanup(kill)
		return kill
	}
	kill := start()
	via, _ := resuming(t, &http.Transport{}, "http://"+l.Addr().String())
	var statuses []int
	via.RetryResponse = func(r *http.Response) bool {
		statuses = append(statuses, r.StatusCode)
		return false
	}
	body := openURL(t, via, "http://files/file")
	var got bytes.Buffer
	io.CopyN(&got, body, 1<<20)
	kill()
	start()
	if _, err := io.Copy(&got, body); err != nil || !bytes.Equal(got.Bytes(), want) || !slices.Equal(statuses, []int{200, 206}) {
		t.Errorf("got %d bytes, the statuses %v and %v", got.Len(), statuses, err)
	}
}
