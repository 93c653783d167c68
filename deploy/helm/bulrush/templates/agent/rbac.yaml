{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-agent"
  "Role" (include "bulrush.agent.rules" .) "ClusterRole" (include "bulrush.agent.clusterRules" .)) }}
