# Streamed completions of mixed lengths arrive at random times, and use a share (`load`) of the servers' capacity. In
# each round, the same requests go through llm-d's picker, a pool without a picker, and round robin, one after another.
# The model servers are simulated: they have a queue, but no GPU and no prefix cache.
about: How long until a simulated model's first event, with llm-d's picker and with round robin?
alone: true
steps:
- completions: {servers: 4, load: 0.8, requests: 500, rounds: 6}
quick:
- completions: {servers: 4, load: 0.8, requests: 60, rounds: 1}
