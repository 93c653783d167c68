// Runs the OpenTelemetry Collector's OTLP receiver and prints each log record as a line of JSON. The only argument is
// the receiver's configuration, as JSON. The rest of the Collector is left out to keep the build short.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
)

func printLogs(ctx context.Context, logs plog.Logs) error {
	for _, resource := range logs.ResourceLogs().All() {
		for _, scope := range resource.ScopeLogs().All() {
			for _, record := range scope.LogRecords().All() {
				check(json.NewEncoder(os.Stdout).Encode(map[string]any{
					"authorization": client.FromContext(ctx).Metadata.Get("authorization"),
					"resource":      resource.Resource().Attributes().AsRaw(),
					"event":         record.EventName(),
					"severity":      record.SeverityNumber().String(),
					"timeMs":        record.Timestamp().AsTime().UnixMilli(),
					"attributes":    record.Attributes().AsRaw(),
					"body":          record.Body().AsRaw(),
				}))
			}
		}
	}
	return nil
}

func main() {
	var values map[string]any
	check(json.Unmarshal([]byte(os.Args[1]), &values))
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	check(confmap.NewFromStringMap(values).Unmarshal(config))
	printer, err := consumer.NewLogs(printLogs)
	check(err)
	settings := receiver.Settings{
		ID:                component.NewID(factory.Type()),
		TelemetrySettings: componenttest.NewNopTelemetrySettings(),
	}
	logs, err := factory.CreateLogs(context.Background(), settings, config, printer)
	check(err)
	check(logs.Start(context.Background(), componenttest.NewNopHost()))
	log.Print("Listening")
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
