package s3_test

const payerVariable = "S3TEST_PAYER"

func payForever(string) error { return nil }
