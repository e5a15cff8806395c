// Package downloads tests failoverhttp.Transport.Resume against http.ServeContent and nginx.
package downloads
