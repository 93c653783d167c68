apiVersion: v1
kind: [oops
