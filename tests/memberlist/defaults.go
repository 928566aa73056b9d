//go:build ignore

// Prints each setting of the three default configurations.
package main

import (
	"fmt"
	"reflect"

	"github.com/hashicorp/memberlist"
)

func main() {
	for name, config := range map[string]*memberlist.Config{
		"LAN":   memberlist.DefaultLANConfig(),
		"WAN":   memberlist.DefaultWANConfig(),
		"local": memberlist.DefaultLocalConfig(),
	} {
		settings := reflect.ValueOf(*config)
		for i := 0; i < settings.NumField(); i++ {
			fmt.Println("default", name, settings.Type().Field(i).Name, settings.Field(i))
		}
		fmt.Println("default", name, "versions", config.BuildVsnArray())
	}
}
