.PHONY: test slow race long costs bench bench-full bench-packages fuzz soak lint screenshot demos ci

test: ## the quick tests; those that need redis-server are skipped without it
	go test ./...
	@command -v redis-server >/dev/null || echo "WARNING: redis-server is not on PATH, so the tests on real Redis, Cluster and Sentinel were skipped." >&2

slow: ## all tests
	REDISPATTERNS_SLOW=1 go test ./...

race:
	REDISPATTERNS_SLOW=1 go test -count=1 -race -shuffle=on ./...

long: ## tests with random input, ten times longer
	REDISPATTERNS_LONG=1 go test -count=1 -timeout=20m ./session ./ratelimit ./ranking ./lock ./internal/test/system

costs: ## round trips, Redis's instructions and stored bytes of each common operation; needs valgrind
	go run ./internal/test/costs

bench: ## this library compared with others and with plain go-redis, in less than three minutes
	cd internal/test/peerbench && go run . -short

bench-full: ## the same with more operations, in less than ten minutes; draws docs/performance.svg
	cd internal/test/peerbench && go run . -chart $(CURDIR)/docs/performance.svg

bench-packages: ## the benchmarks of the packages
	go test -run='^$$' -bench=. -benchmem ./session ./ratelimit ./ranking ./lock ./internal/script ./internal/batch

fuzz: ## each fuzz target for 30 seconds
	.ci/fuzz 30s

soak: ## all packages in several processes, with failures; needs redis-server
	go run ./internal/test/soak -for 10m

lint:
	test -z "$$(gofmt -l .)"
	go vet ./...
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

screenshot: ## the picture in the README; needs Chromium
	cd examples/integrations/browser && REDISPATTERNS_SCREENSHOT=$(CURDIR)/docs/live.png go test -count=1 -run='^TestScreenshot$$' .

demos: ## each demo.sh of the examples, in containers; needs Docker with Compose, and pulls no image
	.ci/demos

ci: ## everything that must pass before a change is merged
	.ci/run
