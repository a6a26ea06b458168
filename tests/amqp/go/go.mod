module strandline.test/amqp

go 1.20

require (
	github.com/rabbitmq/amqp091-go v1.17.0
	go.uber.org/goleak v1.3.0
)
