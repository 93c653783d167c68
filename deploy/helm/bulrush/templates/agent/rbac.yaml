{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-agent"
  "Role" (print (include "bulrush.agent.rules" .) (include "bulrush.bgp.rules" .))
  "ClusterRole" (print (include "bulrush.agent.clusterRules" .) (include "bulrush.bgp.clusterRules" .))) }}
