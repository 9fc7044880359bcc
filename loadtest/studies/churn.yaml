# Ten changes a second for half an hour. A leak shows as memory that grows from sample to sample.
about: Do CPU, memory and the time of a change stay the same under steady change?
steps:
- routes: {count: 1000}
- churn: {rate: 10, for: 30m}
quick:
- routes: {count: 200}
- churn: {rate: 10, for: 20s}
