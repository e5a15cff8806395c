// Command plain makes one call. Its size is what a program has without this module.
package main

import (
	"fmt"
	"net/http"
	"os"
)

func main() {
	client := &http.Client{}
	resp, err := client.Get(os.Args[1])
	if err != nil {
		fmt.Println(err)
		return
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
}
