package roster

import "testing"

// TestAt checks that At returns a pod's name unless it is ambiguous.
func TestAt(t *testing.T) {
	r := New("payments-7d9f-x2x4b-0123456789abcdef")
	for name, addr := range map[string]string{
		"payments-7d9f-x2x4b-0123456789abcdef": "10.0.0.1:7960", "payments-7d9f-k8wq2-0123456789abcdef": "10.0.0.2:7960",
		"chosen":              "10.0.0.3:7960",
		"vm-0123456789abcdef": "10.0.0.4:7960", "vm-0123456789abcde0": "10.0.0.5:7960", "vm-0123456789abcde1": "10.0.0.6:7960",
		"a-0123456789abcdef": "10.0.0.7:7960", "b-0123456789abcdef": "10.0.0.7:7961",
	} {
		r.live[name] = Member{Name: name, Addr: addr}
	}
	for address, want := range map[string]string{
		"10.0.0.1:8080": "payments-7d9f-x2x4b", "10.0.0.2:8080": "payments-7d9f-k8wq2", "[::ffff:10.0.0.2]:8080": "payments-7d9f-k8wq2", "10.0.0.3:80": "chosen",
		"10.0.0.4:80": "", "10.0.0.6:80": "", "10.0.0.7:80": "", "10.0.0.8:80": "", "eu": "", "payments:80": "", "": "",
	} {
		if _, got := r.At(address); got != want {
			t.Errorf("%s is called %q, want %q", address, got, want)
		}
	}
}
