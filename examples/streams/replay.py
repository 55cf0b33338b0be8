from queen_broker import App

mail = App().queues["orders"].group("mail")

for letter in mail.dead_letters():
    print(letter.partition, letter.error)
print("retried:", mail.retry_failed())

mail.seek("all")
print("lag:", mail.counts().lag)
